//! Static dispatch over the list of reducers, which avoids a virtual call per result.

/// Makes `Reducer` and `Folded`, the states, of a list of reducers, each with the type of its state
/// where no earlier one has named it.
macro_rules! reducers {
    ($($name:ident $(keeps $state:ident)?),* $(,)?) => {
        /// How results are folded, as normalised from the request.
        ///
        /// It is stored by the names of its variants and fields.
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
            impl Kept for $state {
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

            /// The reducer of this name, if there is one, with the parameters that were asked for.
            fn named(name: &str, asked: &Asked<'_>) -> Option<Result<Self, ReducerRequestError>> {
                match name {
                    $(<$name as Reduce>::NAME => Some($name::read(asked).map(Self::$name)),)*
                    _ => None,
                }
            }

            /// As requests name it.
            pub const fn name(&self) -> &'static str {
                match self {
                    $(Self::$name(_) => $name::NAME,)*
                }
            }

            /// Its parameters, normalised: whoever asks with them gets the same reducer.
            pub fn parameters(&self) -> Vec<(&'static str, Parameter)> {
                match self {
                    $(Self::$name(reducer) => reducer.parameters(),)*
                }
            }

            /// Whether the results themselves must be kept beside the state, one a shard.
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

            /// Folds one result into `state`; on an error the state is unchanged.
            ///
            /// A number counts as what `JSON.parse` makes of it, so an integer beyond 2^53 as the
            /// nearest f64. O(n log n) in the properties of the return value; about 0.2 µs for two.
            ///
            /// # Errors
            /// [`ReduceError`] for a result that this reducer cannot take.
            pub fn fold(
                &self,
                state: &mut ReducerState,
                result: &ShardResult,
            ) -> Result<(), ReduceError> {
                match self {
                    $(Self::$name(reducer) => {
                        change(reducer, state, |state| fold(reducer, state, result))
                    })*
                }
            }

            /// Folds a whole state into another; the order does not matter. On an error `into` is
            /// unchanged.
            ///
            /// # Errors
            /// [`ReduceError`] where both together exceed a bound, or belong to different reducers.
            pub fn merge(
                &self,
                into: &mut ReducerState,
                other: &ReducerState,
            ) -> Result<(), ReduceError> {
                match self {
                    $(Self::$name(reducer) => merge(reducer, into, other),)*
                }
            }

            /// What `state`, which this reducer made, amounts to; nothing where rows are kept. O(n)
            /// in what is shown.
            pub fn aggregate(&self, ReducerState(folded): &ReducerState) -> Aggregate {
                match self {
                    $(Self::$name(reducer) => reducer.aggregate(state(reducer, folded)),)*
                }
            }
        }
    };
}

pub(super) use reducers;
