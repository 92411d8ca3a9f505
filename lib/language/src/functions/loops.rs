//! The looping functions. They behave like the standard library's, and also tell the meter where an
//! iteration ends.

use std::{cell::RefCell, sync::Arc};

use vrl::{
    parser::ast::Ident,
    path::{OwnedTargetPath, PathPrefix},
    prelude::{
        ArgumentList, Closure, Compiled, Context, Expression, ExpressionError,
        FunctionCompileContext, IterItem, ObjectMap, Resolved, TypeInfo, TypeState, Value,
        closure::Runner,
    },
};

use crate::meter::{self, LoopMeter};

/// The names of all variables in a program. VRL's runtime can look them up, but not list them.
#[derive(Clone, Debug)]
pub(crate) struct ProgramVariables(pub(crate) Arc<[Ident]>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoopKind {
    Filter,
    ForEach,
    MapKeys,
    MapValues,
}

#[derive(Clone, Debug)]
struct LoopCall {
    // Shared, because both contain the body: copying would double its size with each nested loop.
    standard: Arc<dyn Expression>,
    kind: LoopKind,
    collection: Box<dyn Expression>,
    recursive: Option<Box<dyn Expression>>,
    closure: Arc<Closure>,
    variables: ProgramVariables,
}

pub(super) fn compile(
    kind: LoopKind,
    standard: Box<dyn Expression>,
    arguments: &ArgumentList,
    ctx: &FunctionCompileContext,
) -> Compiled {
    let variables = ctx
        .get_external_context::<ProgramVariables>()
        .expect("every program is compiled with its variables");
    Ok(Box::new(LoopCall {
        standard: standard.into(),
        kind,
        collection: arguments.required("value"),
        recursive: arguments.optional("recursive"),
        closure: Arc::new(arguments.required_closure()?),
        variables: variables.clone(),
    }))
}

impl LoopCall {
    fn run_body(&self, loop_meter: &mut LoopMeter, ctx: &mut Context<'_>) -> Resolved {
        loop_meter.refund(|| self.live_bytes(ctx));

        if self.kind == LoopKind::ForEach {
            // A final assignment would otherwise copy its value.
            return self.closure.block.resolve_unused(ctx).map(|()| Value::Null);
        }
        let value = self.closure.block.resolve(ctx)?;
        loop_meter.retain(&value);
        Ok(value)
    }

    fn live_bytes(&self, ctx: &Context<'_>) -> usize {
        let variables = self
            .variables
            .0
            .iter()
            .filter_map(|name| ctx.state().variable(name));
        let message = [PathPrefix::Event, PathPrefix::Metadata]
            .into_iter()
            .filter_map(|prefix| {
                ctx.target()
                    .target_get(&OwnedTargetPath::root(prefix))
                    .ok()?
            });
        variables.chain(message).map(meter::size).sum()
    }
}

impl Expression for LoopCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let is_recursive = match &self.recursive {
            Some(recursive) => recursive.resolve(ctx)?.try_boolean()?,
            None => false,
        };
        let collection = self.collection.resolve(ctx)?;

        let loop_meter = RefCell::new(LoopMeter::start());
        let body = Runner::new(&self.closure.variables, |ctx| {
            self.run_body(&mut loop_meter.borrow_mut(), ctx)
        });
        match self.kind {
            LoopKind::Filter => filter(collection, &body, ctx),
            LoopKind::ForEach => for_each(collection, &body, ctx),
            LoopKind::MapKeys | LoopKind::MapValues => {
                let mut items = collection.into_iter(is_recursive);
                for item in items.by_ref() {
                    match (self.kind, item) {
                        (LoopKind::MapKeys, IterItem::KeyValue(key, _)) => {
                            body.map_key(ctx, key)?;
                        }
                        (LoopKind::MapKeys, _) => {}
                        (
                            _,
                            IterItem::KeyValue(_, value)
                            | IterItem::IndexValue(_, value)
                            | IterItem::Value(value),
                        ) => body.map_value(ctx, value)?,
                    }
                }
                Ok(items.into())
            }
        }
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        self.standard.type_info(state)
    }
}

fn for_each(
    collection: Value,
    body: &Runner<'_, impl Fn(&mut Context<'_>) -> Resolved>,
    ctx: &mut Context<'_>,
) -> Resolved {
    let mut scope = body.scoped_loop(ctx);
    let outcome = match collection {
        Value::Array(items) => items
            .into_iter()
            .enumerate()
            .try_for_each(|(index, item)| scope.run_index_value(index, item).map(drop)),
        Value::Object(fields) => fields
            .into_iter()
            .try_for_each(|(name, value)| scope.run_key_value(name, value).map(drop)),
        _ => Ok(()),
    };
    match outcome {
        Ok(()) | Err(ExpressionError::Break { .. }) => Ok(Value::Null),
        Err(error) => Err(error),
    }
}

fn filter(
    collection: Value,
    body: &Runner<'_, impl Fn(&mut Context<'_>) -> Resolved>,
    ctx: &mut Context<'_>,
) -> Resolved {
    match collection {
        Value::Array(items) => {
            let mut kept = Vec::new();
            for (index, item) in items.into_iter().enumerate() {
                if body.run_index_value(ctx, index, &item)?.try_boolean()? {
                    kept.push(item);
                }
            }
            Ok(Value::Array(kept))
        }
        Value::Object(fields) => {
            let mut kept = ObjectMap::new();
            for (name, value) in fields {
                if body.run_key_value(ctx, &name, &value)?.try_boolean()? {
                    kept.insert(name, value);
                }
            }
            Ok(Value::Object(kept))
        }
        _ => Err("function requires collection types as input".into()),
    }
}
