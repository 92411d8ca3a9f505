//! Functions that give back what they are given, or stop the program: [`guard`](crate::guard) puts them where something could grow without bound.

use vrl::{
    compiler::{
        Context, Expression, Function, Resolved, TypeState,
        function::{ArgumentList, Compiled, Example, FunctionCompileContext, Parameter},
        state::TypeInfo,
    },
    value::{Kind, Value, kind::Collection},
};

use vrl::prelude::kind;

use super::yaml;
use crate::{guard::INDEX_MAX, meter};

/// Counts a value that is kept once more.
pub(crate) const COUNTED: &str = "_counted";
/// Lets everything through but text.
pub(crate) const NUMBER: &str = "_number";
const FLAT: &str = "_flat";
const LEVEL: &str = "_level";
const PATH: &str = "_path";
const SCALE: &str = "_scale";
const SHORT: &str = "_short";
const XML: &str = "_xml";
const YAML: &str = "_yaml";

/// Longest text that is put between others, or in place of single letters.
const SHORT_MAX: usize = 64;
/// Strongest compression, for beyond it the memory grows.
const LEVEL_MAX: i64 = 12;
/// Most decimals.
const SCALE_MAX: i64 = 100;

/// An argument of one of the library's functions that is looked at before.
pub(crate) struct Check {
    pub(crate) function: &'static str,
    pub(crate) argument: &'static str,
    /// Its place among those that have no name.
    pub(crate) at: usize,
    /// What looks at it.
    pub(crate) name: &'static str,
}

pub(crate) const CHECKS: &[Check] = &[
    check("encode_zstd", "compression_level", 1, LEVEL),
    check("flatten", "separator", 1, SHORT),
    check("format_number", "scale", 1, SCALE),
    check("format_number", "decimal_separator", 2, SHORT),
    check("format_number", "grouping_separator", 3, SHORT),
    check("parse_xml", "value", 0, XML),
    check("parse_yaml", "value", 0, YAML),
    check("set", "path", 1, PATH),
    check("sieve", "replace_single", 2, SHORT),
    check("sieve", "replace_repeated", 3, SHORT),
    check("unflatten", "value", 0, FLAT),
];

const fn check(
    function: &'static str,
    argument: &'static str,
    at: usize,
    name: &'static str,
) -> Check {
    Check {
        function,
        argument,
        at,
        name,
    }
}

type Look = fn(&Value) -> Result<(), vrl::compiler::ExpressionError>;

/// Returns all of them.
pub(super) fn functions() -> impl Iterator<Item = Box<dyn Function>> {
    let all: [(&'static str, Look); 9] = [
        (COUNTED, meter::charge),
        (NUMBER, |value| {
            if value.is_bytes() {
                Err("text cannot be multiplied".into())
            } else {
                Ok(())
            }
        }),
        (FLAT, |value| {
            let mut names = value
                .as_object()
                .into_iter()
                .flat_map(|fields| fields.keys());
            if names.any(|name| name.len() > 8 * meter::DEPTH_MAX) {
                Err(meter::too_deep())
            } else {
                Ok(())
            }
        }),
        (LEVEL, |value| at_most(value, LEVEL_MAX)),
        (PATH, |value| {
            let mut steps = value.as_array().unwrap_or_default().iter();
            steps.try_for_each(|step| at_most(step, INDEX_MAX as i64))
        }),
        (SCALE, |value| at_most(value, SCALE_MAX)),
        (SHORT, |value| match value.as_bytes() {
            Some(text) if text.len() > SHORT_MAX => {
                Err(format!("is a text of more than {SHORT_MAX} bytes").into())
            }
            _ => Ok(()),
        }),
        (XML, |value| match value.as_bytes() {
            Some(text) if nests_too_deep(text) => Err(meter::too_deep()),
            _ => Ok(()),
        }),
        (YAML, |value| {
            value.as_bytes().map_or(Ok(()), |text| yaml::check(text))
        }),
    ];
    all.into_iter()
        .map(|(name, look)| Box::new(Checking { name, look }) as Box<dyn Function>)
}

fn at_most(value: &Value, most: i64) -> Result<(), vrl::compiler::ExpressionError> {
    match value.as_integer() {
        Some(number) if number.unsigned_abs() > most.unsigned_abs() => {
            Err(format!("{number} is too much; {most} is the most").into())
        }
        _ => Ok(()),
    }
}

/// Returns whether elements of XML stand too deep in each other, whether it is well formed or not.
fn nests_too_deep(text: &[u8]) -> bool {
    let (mut depth, mut deepest) = (0_usize, 0);
    for pair in text.windows(2) {
        match pair {
            b"</" | b"/>" => depth = depth.saturating_sub(1),
            [b'<', next] if !matches!(next, b'!' | b'?') => depth += 1,
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest > meter::DEPTH_MAX
}

#[derive(Clone, Copy, Debug)]
struct Checking {
    name: &'static str,
    look: Look,
}

const PARAMETERS: &[Parameter] = &[Parameter::required(
    "value",
    kind::ANY,
    "What is looked at.",
)];

impl Function for Checking {
    fn identifier(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        "Gives back its argument."
    }

    fn category(&self) -> &'static str {
        "System"
    }

    fn return_kind(&self) -> u16 {
        kind::ANY
    }

    fn examples(&self) -> &'static [Example] {
        &[]
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn compile(
        &self,
        _: &TypeState,
        _: &mut FunctionCompileContext,
        arguments: ArgumentList,
    ) -> Compiled {
        Ok(Box::new(Looked {
            value: arguments.required("value"),
            look: self.look,
            refuses_text: self.name == NUMBER,
        }))
    }
}

#[derive(Clone, Debug)]
struct Looked {
    value: Box<dyn Expression>,
    look: Look,
    refuses_text: bool,
}

impl Expression for Looked {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let value = self.value.resolve(ctx)?;
        (self.look)(&value)?;
        Ok(value)
    }

    fn resolve_constant(&self, state: &TypeState) -> Option<Value> {
        self.value.resolve_constant(state).filter(is_small)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        let info = short_type(self.value.type_info(state));
        let may_be_text = info.result.intersects(&Kind::bytes());
        if self.refuses_text && may_be_text {
            // What it is multiplied with has to be handled already, as text could not be.
            return info.map_result(vrl::compiler::TypeDef::fallible);
        }
        info
    }
}

/// Returns whether the compiler may know a value already: it would double one with each line as well.
pub(super) fn is_small(value: &Value) -> bool {
    !value.is_object()
        && !value.is_array()
        && value.as_bytes().is_none_or(|text| text.len() < 1_000)
}

/// Parts of a type that are known by name at most. The compiler keeps the type of every element, and `x = [x, x]` would double it
/// with each line.
const TYPE_MAX: usize = 100;

/// How deep it is known: the compiler takes more than twice the time for each level.
const TYPE_DEPTH_MAX: usize = 4;

/// Forgets what is known of the elements of a value if that is too much.
pub(super) fn short_type(info: TypeInfo) -> TypeInfo {
    let mut left = TYPE_MAX;
    if fits(info.result.kind(), TYPE_DEPTH_MAX, &mut left) {
        return info;
    }
    info.map_result(|result| {
        let mut kind = result.kind().clone();
        if kind.contains_array() {
            kind.add_array(Collection::any());
        }
        if kind.contains_object() {
            kind.add_object(Collection::any());
        }
        result.with_kind(kind)
    })
}

fn fits(kind: &Kind, depth: usize, left: &mut usize) -> bool {
    let fields = kind
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.known().values());
    let items = kind
        .as_array()
        .into_iter()
        .flat_map(|items| items.known().values());
    fields.chain(items).all(|kind| {
        if depth == 0 || *left == 0 {
            return false;
        }
        *left -= 1;
        fits(kind, depth - 1, left)
    })
}
