//! The functions available to programs: those of the VRL standard library that do bounded work and
//! do not access the network, files or environment.
//!
//! Some are replaced by Hermod's own implementations ([`overrides`]), which limit the size of
//! decompressed and joined output, read and write numbers exactly, and return the same result each
//! time a message is processed.

mod checks;
mod dated_logs;
pub(crate) mod in_place;
mod log;
mod loops;
mod overrides;
pub(crate) mod unavailable;
mod unnest;
mod yaml;

use std::{
    fmt,
    sync::{LazyLock, OnceLock},
};

use hermod_sdk::internal::{Release, StringSyntax};
use vrl::{
    compiler::{
        Context, Expression, Function, Resolved, TypeState,
        function::{ArgumentList, Compiled, Example, FunctionCompileContext, Parameter, closure},
        state::TypeInfo,
    },
    prelude::kind,
    value::Value,
};

use crate::meter;
pub(crate) use checks::{ArgumentCheck, CHECKS, COUNTED, NUMBER};
use in_place::InPlaceCall;
use log::LogCall;
use loops::LoopKind;
pub(crate) use loops::ProgramVariables;
use unnest::UnnestCall;

/// Functions that loops commonly call on whole collections, and that create no strings. Their
/// results need not be [detached](meter::detach_in_loop).
const COLLECTION_FUNCTIONS: &[&str] = &["append", "array", "get", "merge", "object", "push", "set"];

/// Describes a function for users.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FunctionInfo {
    /// The function's name.
    pub name: &'static str,
    /// The name and parameters. Optional parameters are in brackets.
    pub signature: String,
    /// The function's one-word category.
    pub category: String,
}

type FunctionList = Vec<Box<dyn Function>>;

/// The functions that were added, or given another meaning, after programs were introduced.
pub const FUNCTION_SYNTAX: &[StringSyntax] = &[
    StringSyntax::matching("log()", r"(^|[^\w.])log[(!]", Release::V0_3),
    StringSyntax::matching("unnest()", r"(^|[^\w.])unnest[(!]", Release::V0_3),
];

/// All user-callable functions, plus those that [`guard`](crate::guard) inserts.
pub(crate) static ALL: LazyLock<FunctionList> = LazyLock::new(|| {
    let available = vrl::stdlib::all()
        .into_iter()
        .filter(|function| unavailable::reason(function.identifier()).is_none())
        .map(|function| metered(function.identifier(), function));
    let in_place = vrl::stdlib::all()
        .into_iter()
        .filter_map(|function| Some(metered(in_place::name_of(function.identifier())?, function)));
    available
        .chain(in_place)
        .chain(checks::functions())
        .collect()
});

/// Returns every function that a program may call, sorted by name.
pub fn functions() -> Vec<FunctionInfo> {
    let matching = ALL
        .iter()
        .filter(|function| !function.identifier().starts_with('_'));
    let mut functions: Vec<FunctionInfo> = matching.map(|function| info(&**function)).collect();
    functions.sort_by_key(|function| function.name);
    functions
}

/// Returns whether a function may return a string. Unknown functions are reported elsewhere.
pub(crate) fn may_return_string(name: &str) -> bool {
    let mut matching = ALL.iter().filter(|function| function.identifier() == name);
    matching
        .next()
        .is_some_and(|function| function.return_kind() & kind::BYTES != 0)
}

fn info(function: &dyn Function) -> FunctionInfo {
    let parameters = function.parameters().iter();
    let parameters = parameters.map(|parameter| {
        if parameter.required {
            parameter.keyword.to_owned()
        } else {
            format!("[{}]", parameter.keyword)
        }
    });
    let parameters: Vec<String> = parameters.collect();
    let name = function.identifier();
    FunctionInfo {
        name,
        signature: format!("{name}({})", parameters.join(", ")),
        category: function.category().to_lowercase(),
    }
}

fn metered(name: &'static str, inner: Box<dyn Function>) -> Box<dyn Function> {
    let overrides = overrides::FUNCTIONS.iter();
    let mut overrides = overrides.filter(|(name, _)| *name == inner.identifier());
    let run = overrides.next().map(|(_, run)| *run);
    Box::new(MeteredFunction { name, inner, run })
}

/// Narrows `format` to a string. A list would multiply the work, and earlier releases reject it.
fn with_one_format(standard: &[Parameter]) -> &'static [Parameter] {
    static PARAMETERS: OnceLock<Vec<Parameter>> = OnceLock::new();
    PARAMETERS.get_or_init(|| {
        let mut parameters = standard.to_vec();
        parameters[1] = Parameter::required("format", kind::BYTES, "The strptime format.");
        parameters
    })
}

/// The implementation of an overridden function. Receives its arguments in parameter order.
type OverrideFn = fn(&[Option<Value>]) -> Resolved;

/// Wraps a standard library function to meter its results, optionally replacing its implementation.
struct MeteredFunction {
    name: &'static str,
    inner: Box<dyn Function>,
    run: Option<OverrideFn>,
}

impl MeteredFunction {
    fn compile_without_override(
        &self,
        state: &TypeState,
        ctx: &mut FunctionCompileContext,
        arguments: &ArgumentList,
    ) -> Compiled {
        let function = self.inner.identifier();
        let standard = self.inner.compile(state, ctx, arguments.clone())?;
        let call: Box<dyn Expression> = match function {
            "filter" => loops::compile(LoopKind::Filter, standard, arguments, ctx)?,
            "for_each" => loops::compile(LoopKind::ForEach, standard, arguments, ctx)?,
            "log" => Box::new(LogCall::new(standard, arguments)),
            "map_keys" => loops::compile(LoopKind::MapKeys, standard, arguments, ctx)?,
            "map_values" => loops::compile(LoopKind::MapValues, standard, arguments, ctx)?,
            "unnest" => Box::new(UnnestCall {
                standard,
                array: arguments.required_query("path")?,
            }),
            _ => standard,
        };

        let metered = Box::new(MeteredCall {
            call,
            detaches: !COLLECTION_FUNCTIONS.contains(&function),
        });
        if self.name == function {
            return Ok(metered);
        }
        Ok(Box::new(InPlaceCall::new(function, metered, arguments)))
    }
}

impl fmt::Debug for MeteredFunction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(out)
    }
}

impl Function for MeteredFunction {
    fn identifier(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        self.inner.description()
    }

    fn category(&self) -> &'static str {
        self.inner.category()
    }

    fn return_kind(&self) -> u16 {
        self.inner.return_kind()
    }

    fn pure(&self) -> bool {
        self.inner.pure()
    }

    fn examples(&self) -> &'static [Example] {
        self.inner.examples()
    }

    fn parameters(&self) -> &'static [Parameter] {
        let standard = self.inner.parameters();
        if self.name == "parse_timestamp" {
            return with_one_format(standard);
        }
        standard
    }

    fn closure(&self) -> Option<closure::Definition> {
        self.inner.closure()
    }

    fn compile(
        &self,
        state: &TypeState,
        ctx: &mut FunctionCompileContext,
        arguments: ArgumentList,
    ) -> Compiled {
        let Some(run) = self.run else {
            return self.compile_without_override(state, ctx, &arguments);
        };
        let args = self.inner.parameters().iter();
        let args = args.map(|parameter| arguments.optional(parameter.keyword));
        let args = args.collect();
        Ok(Box::new(OverrideCall {
            typed: self.inner.compile(state, ctx, arguments)?,
            args,
            run,
        }))
    }
}

/// A call whose result is metered.
#[derive(Clone, Debug)]
struct MeteredCall {
    call: Box<dyn Expression>,
    detaches: bool,
}

impl Expression for MeteredCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let mut value = self.call.resolve(ctx)?;
        meter::charge(&value)?;
        if self.detaches {
            meter::detach_in_loop(&mut value);
        }
        Ok(value)
    }

    fn resolve_constant(&self, state: &TypeState) -> Option<Value> {
        self.call.resolve_constant(state).filter(checks::is_small)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::limit_type(self.call.type_info(state))
    }
}

/// A call to an overridden function. The standard library's expression supplies the type.
#[derive(Clone, Debug)]
struct OverrideCall {
    typed: Box<dyn Expression>,
    args: Vec<Option<Box<dyn Expression>>>,
    run: OverrideFn,
}

impl Expression for OverrideCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let args = self.args.iter();
        let args = args.map(|arg| arg.as_ref().map(|arg| arg.resolve(ctx)).transpose());
        let mut value = (self.run)(&args.collect::<Result<Vec<_>, _>>()?)?;
        meter::charge(&value)?;
        meter::detach_in_loop(&mut value);
        Ok(value)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::limit_type(self.typed.type_info(state))
    }
}
