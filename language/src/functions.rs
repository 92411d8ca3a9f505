//! The functions available to programs: those of the VRL standard library that do bounded work and
//! do not access the network, files or environment.
//!
//! Some are replaced by Hermod's own implementations ([`overrides`]), which limit the size of
//! decompressed and joined output, read and write numbers exactly, and return the same result each
//! time a message is processed.

mod checks;
mod overrides;
mod yaml;

use std::{fmt, sync::LazyLock};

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

/// Standard library functions that are not available.
const EXCLUDED: &[&str] = &[
    // Their patterns can take unbounded time.
    "match_datadog_query",
    "parse_grok",
    "parse_groks",
    // They decompress or nest without a limit.
    "decode_lz4",
    "parse_ruby_hash",
    // It parses numbers as objects.
    "parse_aws_cloudwatch_log_subscription_message",
    // Their results change when a message is reprocessed.
    "random_bool",
    "random_bytes",
    "random_float",
    "random_int",
    // They are only useful inside Vector.
    "log",
    "type_def",
];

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

/// All user-callable functions, plus those that [`guard`](crate::guard) inserts.
pub(crate) static ALL: LazyLock<FunctionList> = LazyLock::new(|| {
    let all = vrl::stdlib::all().into_iter();
    let known = all.filter(|function| !EXCLUDED.contains(&function.identifier()));
    known.map(metered).chain(checks::functions()).collect()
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

fn metered(inner: Box<dyn Function>) -> Box<dyn Function> {
    let overrides = overrides::FUNCTIONS.iter();
    let mut overrides = overrides.filter(|(name, _)| *name == inner.identifier());
    let run = overrides.next().map(|(_, run)| *run);
    Box::new(MeteredFunction { inner, run })
}

/// The implementation of an overridden function. Receives its arguments in parameter order.
type OverrideFn = fn(&[Option<Value>]) -> Resolved;

/// Wraps a standard library function to meter its results, optionally replacing its implementation.
struct MeteredFunction {
    inner: Box<dyn Function>,
    run: Option<OverrideFn>,
}

impl fmt::Debug for MeteredFunction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(out)
    }
}

impl Function for MeteredFunction {
    fn identifier(&self) -> &'static str {
        self.inner.identifier()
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
        self.inner.parameters()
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
            let inner = self.inner.compile(state, ctx, arguments)?;
            return Ok(Box::new(MeteredCall(inner)));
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
struct MeteredCall(Box<dyn Expression>);

impl Expression for MeteredCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let value = self.0.resolve(ctx)?;
        meter::charge(&value)?;
        Ok(value)
    }

    fn resolve_constant(&self, state: &TypeState) -> Option<Value> {
        self.0.resolve_constant(state).filter(checks::is_small)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::limit_type(self.0.type_info(state))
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
        let value = (self.run)(&args.collect::<Result<Vec<_>, _>>()?)?;
        meter::charge(&value)?;
        Ok(value)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::limit_type(self.typed.type_info(state))
    }
}
