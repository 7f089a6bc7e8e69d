//! Static dispatch over the list of reducers, which avoids a virtual call per result.

/// Generates the enums `Reducer` and `Folded` (their states) from a list of reducers. `keeps` names a reducer's state
/// type; omit it if an earlier entry names the same type.
macro_rules! reducers {
    ($($name:ident $(keeps $state:ident)?),* $(,)?) => {
        /// A reducer with its normalised parameters.
        ///
        /// Variant and field names are stored, so they must not change.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Reducer {
            $(
                #[doc = concat!("See [`", stringify!($name), "`](super::", stringify!($name), ").")]
                $name($name),
            )*
        }

        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
        enum Folded {
            #[default]
            Nothing,
            $($($state($state),)?)*
        }

        $($(
            impl StateVariant for $state {
                fn of(folded: &Folded) -> Option<&Self> {
                    if let Folded::$state(state) = folded { Some(state) } else { None }
                }

                fn of_mut(folded: &mut Folded) -> Option<&mut Self> {
                    if let Folded::$state(state) = folded { Some(state) } else { None }
                }

                fn kept(self) -> Folded {
                    Folded::$state(self)
                }
            }
        )?)*

        impl Reducer {
            const NAMES: &[&str] = &[$($name::NAME),*];

            /// Parses the parameters of the reducer called `name`. Returns `None` for an unknown name.
            fn named(name: &str, request: &ReducerRequest<'_>) -> Option<Result<Self, ReducerRequestError>> {
                match name {
                    $(<$name as Reduce>::NAME => Some($name::read(request).map(Self::$name)),)*
                    _ => None,
                }
            }

            /// Returns the name used in requests.
            pub const fn name(&self) -> &'static str {
                match self {
                    $(Self::$name(_) => $name::NAME,)*
                }
            }

            /// Returns the normalised parameters, which recreate the same reducer.
            pub fn parameters(&self) -> Vec<(&'static str, Parameter)> {
                match self {
                    $(Self::$name(reducer) => reducer.parameters(),)*
                }
            }

            /// Returns whether each shard's result must be stored beside the state.
            pub const fn keeps_rows(&self) -> bool {
                match self {
                    $(Self::$name(_) => $name::KEEPS_ROWS,)*
                }
            }

            fn own_bytes(&self) -> usize {
                match self {
                    $(Self::$name(reducer) => reducer.own_bytes(),)*
                }
            }

            fn max_state_bytes(&self) -> usize {
                match self {
                    $(Self::$name(reducer) => reducer.max_state_bytes(),)*
                }
            }

            /// Folds the result of `shard` into `state`; on an error the state is unchanged.
            ///
            /// A number counts as what `JSON.parse` makes of it, so an integer beyond 2^53 as the
            /// nearest f64. O(n log n) in the properties of the return value; about 0.2 µs for two.
            pub fn fold(
                &self,
                state: &mut ReducerState,
                shard: u64,
                result: &ShardResult,
            ) -> Result<(), ReduceError> {
                match self {
                    $(Self::$name(reducer) => {
                        change(reducer, state, |state| fold(reducer, state, shard, result))
                    })*
                }
            }

            /// Folds a whole state into another; the order does not matter. On an error `into` is
            /// unchanged.
            pub fn merge(
                &self,
                into: &mut ReducerState,
                other: &ReducerState,
            ) -> Result<(), ReduceError> {
                match self {
                    $(Self::$name(reducer) => merge(reducer, into, other),)*
                }
            }

            /// Computes the aggregate of one of this reducer's states. It is empty if the reducer keeps
            /// rows or selects results.
            pub fn aggregate(&self, ReducerState(folded): &ReducerState) -> Aggregate {
                match self {
                    $(Self::$name(reducer) => reducer.aggregate(state(reducer, folded)),)*
                }
            }
        }
    };
}

pub(super) use reducers;
