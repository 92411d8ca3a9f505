//! Functions that either return their argument unchanged or abort the program.
//! [`guard`](crate::guard) inserts them wherever a value could grow without bound.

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

/// Meters a value that is being stored again.
pub(crate) const COUNTED: &str = "_counted";
/// Rejects strings and passes everything else through.
pub(crate) const NUMBER: &str = "_number";
const FLAT: &str = "_flat";
const LEVEL: &str = "_level";
const ONE: &str = "_one";
const PATH: &str = "_path";
const SCALE: &str = "_scale";
const SHORT: &str = "_short";
const XML: &str = "_xml";
const YAML: &str = "_yaml";

/// Maximum length of a separator or of a replacement for single characters.
const SHORT_MAX: usize = 64;
/// Maximum compression level. Higher levels need more memory.
const LEVEL_MAX: i64 = 12;
/// Maximum number of decimal places.
const SCALE_MAX: i64 = 100;

/// An argument of a standard library function that is validated before the call.
pub(crate) struct ArgumentCheck {
    pub(crate) function: &'static str,
    pub(crate) argument: &'static str,
    /// The argument's index when passed by position.
    pub(crate) position: usize,
    /// The name of the check function.
    pub(crate) name: &'static str,
}

pub(crate) const CHECKS: &[ArgumentCheck] = &[
    check("encode_zstd", "compression_level", 1, LEVEL),
    check("flatten", "separator", 1, SHORT),
    check("format_number", "scale", 1, SCALE),
    check("format_number", "decimal_separator", 2, SHORT),
    check("format_number", "grouping_separator", 3, SHORT),
    check("parse_timestamp", "format", 1, ONE),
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
    position: usize,
    name: &'static str,
) -> ArgumentCheck {
    ArgumentCheck {
        function,
        argument,
        position,
        name,
    }
}

type CheckFn = fn(&Value) -> Result<(), vrl::compiler::ExpressionError>;

/// Returns all check functions.
pub(super) fn functions() -> impl Iterator<Item = Box<dyn Function>> {
    let checks: [(&'static str, CheckFn); 10] = [
        (COUNTED, meter::charge),
        (NUMBER, |value| {
            if value.is_bytes() {
                Err("a string cannot be multiplied".into())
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
        (ONE, |value| match value {
            Value::Array(_) => Err("expected string, got array".into()),
            _ => Ok(()),
        }),
        (PATH, |value| {
            let mut segments = value.as_array().unwrap_or_default().iter();
            segments.try_for_each(|segment| at_most(segment, INDEX_MAX as i64))
        }),
        (SCALE, |value| at_most(value, SCALE_MAX)),
        (SHORT, |value| match value.as_bytes() {
            Some(text) if text.len() > SHORT_MAX => {
                Err(format!("string exceeds the limit of {SHORT_MAX} bytes").into())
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
    checks
        .into_iter()
        .map(|(name, validate)| Box::new(CheckFunction { name, validate }) as Box<dyn Function>)
}

fn at_most(value: &Value, max: i64) -> Result<(), vrl::compiler::ExpressionError> {
    match value.as_integer() {
        Some(number) if number.unsigned_abs() > max.unsigned_abs() => {
            Err(format!("{number} exceeds the limit of {max}").into())
        }
        _ => Ok(()),
    }
}

/// Returns whether XML elements are nested too deeply. Does not require well-formed XML.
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
struct CheckFunction {
    name: &'static str,
    validate: CheckFn,
}

const PARAMETERS: &[Parameter] = &[Parameter::required(
    "value",
    kind::ANY,
    "The value to check.",
)];

impl Function for CheckFunction {
    fn identifier(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        "Returns its argument."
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
        Ok(Box::new(CheckCall {
            value: arguments.required("value"),
            validate: self.validate,
            rejects_strings: self.name == NUMBER,
        }))
    }
}

#[derive(Clone, Debug)]
struct CheckCall {
    value: Box<dyn Expression>,
    validate: CheckFn,
    rejects_strings: bool,
}

impl Expression for CheckCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let value = self.value.resolve(ctx)?;
        (self.validate)(&value)?;
        Ok(value)
    }

    fn resolve_constant(&self, state: &TypeState) -> Option<Value> {
        self.value.resolve_constant(state).filter(is_small)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        let info = limit_type(self.value.type_info(state));
        let may_be_text = info.result.intersects(&Kind::bytes());
        if self.rejects_strings && may_be_text {
            // Multiplying a possible string was already fallible, so the program handles the error.
            return info.map_result(vrl::compiler::TypeDef::fallible);
        }
        info
    }
}

/// Returns whether a value may be constant-folded. Otherwise the compiler could also double a value
/// with each line.
pub(super) fn is_small(value: &Value) -> bool {
    !value.is_object()
        && !value.is_array()
        && value.as_bytes().is_none_or(|text| text.len() < 1_000)
}

/// Maximum number of known elements in a type. The compiler tracks the type of every element, so
/// `x = [x, x]` would double it with each line.
const TYPE_MAX: usize = 100;

/// Maximum depth of a known type. Compile time more than doubles with each level.
const TYPE_DEPTH_MAX: usize = 4;

/// Discards the element types of a value whose type is too large.
pub(super) fn limit_type(info: TypeInfo) -> TypeInfo {
    let mut budget = TYPE_MAX;
    if fits(info.result.kind(), TYPE_DEPTH_MAX, &mut budget) {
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

fn fits(kind: &Kind, depth: usize, budget: &mut usize) -> bool {
    let fields = kind
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.known().values());
    let items = kind
        .as_array()
        .into_iter()
        .flat_map(|items| items.known().values());
    fields.chain(items).all(|kind| {
        if depth == 0 || *budget == 0 {
            return false;
        }
        *budget -= 1;
        fits(kind, depth - 1, budget)
    })
}
