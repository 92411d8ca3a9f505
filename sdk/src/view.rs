//! The mechanism of views: typed access to a JSON object, without copying or validating it.
//!
//! A field that is absent, or has another type, reads as empty. Validation reports such fields.

use std::marker::PhantomData;

use serde_json::{Map, Value};

/// The type of a view's field.
pub trait ViewField<'a> {
    /// Reads the field from its value, if it is present.
    fn read(value: Option<&'a Value>) -> Self;
}

impl<'a> ViewField<'a> for Option<&'a Value> {
    fn read(value: Option<&'a Value>) -> Self {
        value
    }
}

impl<'a> ViewField<'a> for &'a Value {
    fn read(value: Option<&'a Value>) -> Self {
        value.unwrap_or(&Value::Null)
    }
}

impl<'a> ViewField<'a> for Option<&'a str> {
    fn read(value: Option<&'a Value>) -> Self {
        value?.as_str()
    }
}

impl<'a> ViewField<'a> for &'a str {
    fn read(value: Option<&'a Value>) -> Self {
        value.and_then(Value::as_str).unwrap_or_default()
    }
}

impl<'a> ViewField<'a> for Option<&'a Map<String, Value>> {
    fn read(value: Option<&'a Value>) -> Self {
        value?.as_object()
    }
}

impl<'a> ViewField<'a> for &'a [Value] {
    fn read(value: Option<&'a Value>) -> Self {
        value.and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }
}

impl ViewField<'_> for Option<u64> {
    fn read(value: Option<&Value>) -> Self {
        value?.as_u64()
    }
}

impl ViewField<'_> for bool {
    fn read(value: Option<&Value>) -> Self {
        value == Some(&Value::Bool(true))
    }
}

/// The items of an array as views. Every item is included, so positions are those of pointers.
#[derive(Clone)]
pub struct ViewList<'a, View> {
    items: std::slice::Iter<'a, Value>,
    view: PhantomData<View>,
}

impl<'a, View> ViewList<'a, View> {
    /// Returns the remaining items as they are stored.
    pub fn values(&self) -> &'a [Value] {
        self.items.as_slice()
    }
}

impl<'a, View> ViewField<'a> for ViewList<'a, View> {
    fn read(value: Option<&'a Value>) -> Self {
        Self {
            items: <&[Value]>::read(value).iter(),
            view: PhantomData,
        }
    }
}

impl<'a, View: From<&'a Value>> Iterator for ViewList<'a, View> {
    type Item = View;

    fn next(&mut self) -> Option<View> {
        self.items.next().map(View::from)
    }
}

/// Declares a view. Each line is a method, its type, and the key if that is not the method's name.
#[doc(hidden)]
#[macro_export]
macro_rules! view {
    (@key $field:ident) => { stringify!($field) };
    (@key $field:ident $key:literal) => { $key };
    ($(#[$meta:meta])* $vis:vis struct $name:ident<$a:lifetime> { $($field:ident: $type:ty $(= $key:literal)?,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Default, PartialEq)]
        $vis struct $name<$a>(Option<&$a serde_json::Map<String, serde_json::Value>>);

        impl<$a> $name<$a> {
            /// Returns all fields, unless the value is not an object.
            $vis fn members(self) -> Option<&$a serde_json::Map<String, serde_json::Value>> {
                self.0
            }

            $(
                #[doc = concat!("Reads `", $crate::view!(@key $field $($key)?), "`.")]
                #[must_use]
                $vis fn $field(self) -> $type {
                    $crate::internal::ViewField::read(self.members().and_then(|members| members.get($crate::view!(@key $field $($key)?))))
                }
            )*
        }

        impl<$a> From<&$a serde_json::Value> for $name<$a> {
            fn from(value: &$a serde_json::Value) -> Self {
                Self(value.as_object())
            }
        }

        impl<$a> From<&$a serde_json::Map<String, serde_json::Value>> for $name<$a> {
            fn from(members: &$a serde_json::Map<String, serde_json::Value>) -> Self {
                Self(Some(members))
            }
        }

        impl<$a> $crate::internal::ViewField<$a> for $name<$a> {
            fn read(value: Option<&$a serde_json::Value>) -> Self {
                value.map(Self::from).unwrap_or_default()
            }
        }
    };
}
