//! What a program may call: the functions of the library that touch neither network, files nor environment and whose work is bounded.
//!
//! Some of them are ours under the name of the library's ([`ours`]): they unpack and join up to a limit, read and write numbers exactly, and give the
//! same answer however often a message is run.

mod checks;
mod ours;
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
pub(crate) use checks::{CHECKS, COUNTED, Check, NUMBER};

/// Functions that programs do without.
const LEFT_OUT: &[&str] = &[
    // Their expressions may take for ever.
    "match_datadog_query",
    "parse_grok",
    "parse_groks",
    // They unpack or nest without a bound.
    "decode_lz4",
    "parse_ruby_hash",
    // It reads numbers as objects.
    "parse_aws_cloudwatch_log_subscription_message",
    // Their answers differ when a message is run again.
    "random_bool",
    "random_bytes",
    "random_float",
    "random_int",
    // They are of use within Vector only.
    "log",
    "type_def",
];

/// What people are told of a function.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FunctionInfo {
    /// Its name.
    pub name: &'static str,
    /// Its name with its arguments; those in brackets may be left out.
    pub signature: String,
    /// What it is about, in a word.
    pub category: String,
}

type Functions = Vec<Box<dyn Function>>;

/// What people may call, and what [`guard`](crate::guard) puts into programs.
pub(crate) static ALL: LazyLock<Functions> = LazyLock::new(|| {
    let all = vrl::stdlib::all().into_iter();
    let known = all.filter(|function| !LEFT_OUT.contains(&function.identifier()));
    known.map(counted).chain(checks::functions()).collect()
});

/// Returns every function that a program may call, by name.
pub fn functions() -> Vec<FunctionInfo> {
    let known = ALL
        .iter()
        .filter(|function| !function.identifier().starts_with('_'));
    let mut functions: Vec<FunctionInfo> = known.map(|function| info(&**function)).collect();
    functions.sort_by_key(|function| function.name);
    functions
}

/// Returns whether the answer of a function may be text; one that is not known is told of elsewhere.
pub(crate) fn may_give_text(name: &str) -> bool {
    let mut known = ALL.iter().filter(|function| function.identifier() == name);
    known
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

fn counted(inner: Box<dyn Function>) -> Box<dyn Function> {
    let ours = ours::FUNCTIONS.iter();
    let mut ours = ours.filter(|(name, _)| *name == inner.identifier());
    let run = ours.next().map(|(_, run)| *run);
    Box::new(Counted { inner, run })
}

/// What a function of ours does with its arguments, which stand in the order of its parameters.
type Run = fn(&[Option<Value>]) -> Resolved;

/// A function of the library whose answers are counted, and which may be ours but for its name and type.
struct Counted {
    inner: Box<dyn Function>,
    run: Option<Run>,
}

impl fmt::Debug for Counted {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(out)
    }
}

impl Function for Counted {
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
            return Ok(Box::new(Answer(inner)));
        };
        let given = self.inner.parameters().iter();
        let given = given.map(|parameter| arguments.optional(parameter.keyword));
        let given = given.collect();
        Ok(Box::new(Ours {
            typed: self.inner.compile(state, ctx, arguments)?,
            given,
            run,
        }))
    }
}

/// A call whose answer is counted.
#[derive(Clone, Debug)]
struct Answer(Box<dyn Expression>);

impl Expression for Answer {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let value = self.0.resolve(ctx)?;
        meter::charge(&value)?;
        Ok(value)
    }

    fn resolve_constant(&self, state: &TypeState) -> Option<Value> {
        self.0.resolve_constant(state).filter(checks::is_small)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::short_type(self.0.type_info(state))
    }
}

/// A call of a function of ours; the library's says of what type it is.
#[derive(Clone, Debug)]
struct Ours {
    typed: Box<dyn Expression>,
    given: Vec<Option<Box<dyn Expression>>>,
    run: Run,
}

impl Expression for Ours {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let given = self.given.iter();
        let given = given.map(|one| one.as_ref().map(|one| one.resolve(ctx)).transpose());
        let value = (self.run)(&given.collect::<Result<Vec<_>, _>>()?)?;
        meter::charge(&value)?;
        Ok(value)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        checks::short_type(self.typed.type_info(state))
    }
}
