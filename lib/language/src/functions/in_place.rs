//! Runs assignments such as `list = push(list, item)` without copying the collection, which would
//! make a loop that builds one take quadratic time.
//!
//! [`guard`](crate::guard) renames the function in such an assignment. The renamed function moves
//! the collection out of its variable or field, and the assignment puts it back.

use vrl::prelude::{
    ArgumentList, Context, Expression, ObjectMap, Resolved, TypeInfo, TypeState, Value,
    expression::Expr,
};

use crate::meter;

/// The functions that can work in place, and the names under which they do.
const FUNCTIONS: [(&str, &str); 3] = [("append", "_append"), ("push", "_push"), ("set", "_set")];

/// Returns the name under which a function works in place.
pub(crate) fn name_of(function: &str) -> Option<&'static str> {
    FUNCTIONS
        .iter()
        .find(|(standard, _)| *standard == function)
        .map(|(_, renamed)| *renamed)
}

/// Reverses [`name_of`], and returns other names unchanged.
pub(crate) fn as_written(function: &str) -> &str {
    FUNCTIONS
        .iter()
        .find(|(_, renamed)| *renamed == function)
        .map_or(function, |(standard, _)| standard)
}

#[derive(Clone, Debug)]
enum CollectionUpdate {
    Append(Box<dyn Expression>),
    Push(Box<dyn Expression>),
    Set {
        path: Box<dyn Expression>,
        data: Box<dyn Expression>,
    },
}

#[derive(Clone, Debug)]
pub(super) struct InPlaceCall {
    standard: Box<dyn Expression>,
    collection: Expr,
    update: CollectionUpdate,
}

impl InPlaceCall {
    pub(super) fn new(
        function: &str,
        standard: Box<dyn Expression>,
        arguments: &ArgumentList,
    ) -> Self {
        let update = match function {
            "append" => CollectionUpdate::Append(arguments.required("items")),
            "push" => CollectionUpdate::Push(arguments.required("item")),
            _ => CollectionUpdate::Set {
                path: arguments.required("path"),
                data: arguments.required("data"),
            },
        };
        Self {
            standard,
            collection: arguments.required_expr("value"),
            update,
        }
    }

    fn collection_mut<'a>(&self, ctx: &'a mut Context<'_>) -> Option<&'a mut Value> {
        match &self.collection {
            Expr::Variable(variable) => ctx.state_mut().variable_mut(variable.ident()),
            Expr::Query(query) => match query.external_path() {
                Some(path) => ctx.target_mut().target_get_mut(path).ok()?,
                None => ctx
                    .state_mut()
                    .variable_mut(query.variable_ident()?)?
                    .get_mut(query.path()),
            },
            _ => None,
        }
    }
}

impl Expression for InPlaceCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        let addition = match &self.update {
            CollectionUpdate::Append(items) => Value::Array(items.resolve(ctx)?.try_array()?),
            CollectionUpdate::Push(item) => Value::Array(vec![item.resolve(ctx)?]),
            CollectionUpdate::Set { path, data } => match path.resolve(ctx)?.as_array() {
                Some([name]) if name.is_bytes() => {
                    let mut field = ObjectMap::new();
                    field.insert(name.try_bytes_utf8_lossy()?.into(), data.resolve(ctx)?);
                    Value::Object(field)
                }
                _ => Value::Null,
            },
        };
        meter::charge(&addition)?;

        match (self.collection_mut(ctx), addition) {
            (Some(Value::Array(items)), Value::Array(added)) => {
                items.extend(added);
                Ok(Value::Array(std::mem::take(items)))
            }
            (Some(Value::Object(fields)), Value::Object(added)) => {
                fields.extend(added);
                Ok(Value::Object(std::mem::take(fields)))
            }
            // The arguments have no side effects, so they can be evaluated again.
            _ => self.standard.resolve(ctx),
        }
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        self.standard.type_info(state)
    }
}
