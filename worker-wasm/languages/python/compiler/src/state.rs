//! The translator's knowledge of a frame between two instructions.

use wasm_encoder::ValType;

use crate::feedback::{UNBOXED_FLOAT, UNBOXED_INT};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Number {
    Int,
    Float,
}

impl Number {
    pub(crate) const ALL: [Self; 2] = [Self::Int, Self::Float];

    pub(crate) fn value_type(self) -> ValType {
        match self {
            Self::Int => ValType::I64,
            Self::Float => ValType::F64,
        }
    }

    /// Returns what the frame has in a variable that is unboxed.
    pub(crate) fn marker(self) -> usize {
        match self {
            Self::Int => UNBOXED_INT.0,
            Self::Float => UNBOXED_FLOAT.0,
        }
    }
}

/// A reference that CPython would have on its stack. All but the first are not in the frame yet.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Value {
    Stored,
    Null,
    /// The address of an object that outlives the code.
    Constant(usize),
    /// What a variable holds. It must be stored before that changes.
    Variable {
        index: usize,
        is_borrowed: bool,
    },
    /// An object in the place's `i32` local, whose new reference is not counted yet. Its container keeps it alive, so
    /// it must be stored before any container changes or is freed.
    Peeked,
    /// A new number in the place's local. It has no object and so no identity yet, which is why only an inlined call copies it.
    Computed(Number),
    /// 0 or 1 in the place's `i32` local.
    Bool,
}

/// The translator's knowledge of a variable, which holds until an assignment or foreign code.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct Facts {
    /// The number that the variable's local has, whether or not the frame has its object.
    pub(crate) number: Option<Number>,
    /// Whether the frame has a marker, if that is known.
    pub(crate) is_unboxed: Option<bool>,
    pub(crate) class: Option<usize>,
    pub(crate) class_version: Option<usize>,
}

impl Facts {
    pub(crate) fn of_object() -> Self {
        Self {
            is_unboxed: Some(false),
            ..Self::default()
        }
    }

    /// Keeps only what `other` knows too.
    pub(crate) fn merge(&mut self, other: &Self) {
        fn common<T: PartialEq>(one: Option<T>, other: Option<T>) -> Option<T> {
            one.filter(|it| Some(it) == other.as_ref())
        }
        self.number = common(self.number, other.number);
        self.is_unboxed = common(self.is_unboxed, other.is_unboxed);
        self.class = common(self.class, other.class);
        self.class_version = common(self.class_version, other.class_version);
    }
}

/// The default is the state of unreachable code.
#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) is_reachable: bool,
    pub(crate) variables: Vec<Facts>,
    pub(crate) stack: Vec<Value>,
}

impl State {
    /// Returns a state whose whole stack is in the frame.
    pub(crate) fn stored(variables: Vec<Facts>, depth: usize) -> Self {
        Self {
            is_reachable: true,
            variables,
            stack: vec![Value::Stored; depth],
        }
    }

    /// Joins another path. Both must have stored their stacks.
    pub(crate) fn merge(&mut self, other: Self) {
        if !self.is_reachable {
            *self = other;
        } else if other.is_reachable {
            assert!(self.stack == other.stack);
            for (facts, other) in self.variables.iter_mut().zip(&other.variables) {
                facts.merge(other);
            }
        }
    }

    /// Foreign code can change variables through `f_locals`, and any class or dictionary.
    pub(crate) fn forget(&mut self) {
        self.variables.fill(Facts::of_object());
    }

    /// Returns the place after the top of the stack.
    pub(crate) fn end(&self) -> usize {
        self.variables.len() + self.stack.len()
    }

    /// Removes the values from the place `end` on, none of which may hold a reference.
    pub(crate) fn truncate(&mut self, end: usize) {
        self.stack.truncate(end - self.variables.len());
    }

    /// Returns the places of the stack's last `N` values, the topmost last.
    pub(crate) fn operands<const N: usize>(&self) -> [usize; N] {
        assert!(N <= self.stack.len());
        std::array::from_fn(|index| self.end() - N + index)
    }

    pub(crate) fn value(&self, place: usize) -> Value {
        self.stack[place - self.variables.len()]
    }

    pub(crate) fn set(&mut self, place: usize, value: Value) {
        self.stack[place - self.variables.len()] = value;
    }

    /// Returns the facts about a value that is a variable's.
    pub(crate) fn facts_at(&mut self, place: usize) -> Option<&mut Facts> {
        match self.value(place) {
            Value::Variable { index, .. } => Some(&mut self.variables[index]),
            _ => None,
        }
    }
}
