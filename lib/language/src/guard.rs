//! Instruments a program with [`meter`](crate::meter) calls before it is compiled.
//!
//! VRL limits neither the length of a string nor the size of a value, so a message's own fields
//! could exhaust the process's memory: `.price * .amount` repeats a string if the price is one.
//! Values that are concatenated or stored again are therefore wrapped in a function that meters
//! them, and multiplication operands in one that rejects strings. Functions meter their own results
//! ([`functions`](crate::functions)).

use std::collections::BTreeSet;

use vrl::{
    parser::{
        Program, Span,
        ast::{
            Abort, Array, Assignment, AssignmentOp, AssignmentTarget, Block, Container, Expr,
            FunctionArgument, FunctionCall, FunctionClosure, Group, Ident, IfStatement, Literal,
            Node, Not, Object, Op, Opcode, Predicate, Query, QueryTarget, Return, RootExpr, Unary,
        },
    },
    path::{OwnedSegment, OwnedValuePath},
};

use crate::functions::{
    self, ArgumentCheck, CHECKS, COUNTED, NUMBER, ProgramVariables, in_place, unavailable,
};

/// Maximum nesting depth of expressions. Operator chains count too, since each operator contains
/// the preceding ones.
const DEPTH_MAX: usize = 100;
/// Maximum nesting depth of function calls. The compiler visits each call twice as often as its
/// enclosing call.
const CALLS_MAX: usize = 12;
/// Maximum number of expressions in a program. Compile time per expression grows with their number.
const EXPRESSIONS_MAX: usize = 2_000;
/// Maximum array index that a program may assign to, because all preceding elements are filled in.
pub(crate) const INDEX_MAX: isize = 65_535;

/// Functions that do more than return a value. The ID generators advance a counter.
const SIDE_EFFECTS: &[&str] = &["del", "log", "uuid_v4", "uuid_v7"];

/// A program with its meter calls.
pub(crate) struct InstrumentedProgram {
    pub(crate) syntax: Program,
    pub(crate) variables: ProgramVariables,
    /// Number of calls of `now`.
    pub(crate) clock_calls: usize,
}

/// A construct that is not allowed in a program.
pub(crate) struct InstrumentationError {
    pub(crate) span: Span,
    pub(crate) message: String,
}

/// Rewrites a program to meter its work. Without `checks`, the original types are preserved, so
/// that compiler errors refer to the program as the user wrote it.
pub(crate) fn guard(
    program: Program,
    checks: bool,
) -> Result<InstrumentedProgram, InstrumentationError> {
    let mut instrumenter = ProgramInstrumenter {
        checks,
        count: 0,
        depth: 0,
        calls: 0,
        side_effects: 0,
        clock_calls: 0,
        variables: BTreeSet::new(),
    };
    let mut roots = Vec::new();
    for root in program.0 {
        let (span, root) = root.take();
        let root = match root {
            RootExpr::Expr(expr) => RootExpr::Expr(instrumenter.rewrite(expr, ValueUsage::Stored)?),
            error @ RootExpr::Error(_) => error,
        };
        roots.push(Node::new(span, root));
    }
    Ok(InstrumentedProgram {
        syntax: Program(roots),
        clock_calls: instrumenter.clock_calls,
        variables: ProgramVariables(instrumenter.variables.into_iter().collect()),
    })
}

type RewriteResult = Result<Node<Expr>, InstrumentationError>;

/// How the value of an expression is used.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ValueUsage {
    /// The value is only read.
    Read,
    /// The value is stored or becomes part of another value, so the copy is metered.
    Stored,
    /// The value is multiplied and must not be a string.
    Factor,
}

struct ProgramInstrumenter {
    checks: bool,
    count: usize,
    depth: usize,
    calls: usize,
    /// Number of assignments and calls with side effects so far.
    side_effects: usize,
    clock_calls: usize,
    variables: BTreeSet<Ident>,
}

impl ProgramInstrumenter {
    /// Rewrites an expression.
    fn rewrite(&mut self, node: Node<Expr>, usage: ValueUsage) -> RewriteResult {
        if usage == ValueUsage::Factor && self.checks {
            return self.factor(node);
        }
        let is_copied = matches!(node.inner(), Expr::Variable(_) | Expr::Query(_));
        let node = self.expression(node, usage)?;
        Ok(if is_copied && usage != ValueUsage::Read {
            call(COUNTED, node)
        } else {
            node
        })
    }

    /// Rewrites a multiplication operand. Anything that could be a string is wrapped in a function
    /// that rejects strings.
    fn factor(&mut self, node: Node<Expr>) -> RewriteResult {
        let needs_check = match node.inner() {
            Expr::Variable(_) | Expr::Query(_) => true,
            Expr::FunctionCall(function) => {
                let function = function.inner();
                let may_be_text = functions::may_return_string(&function.ident);
                if may_be_text && !function.abort_on_error {
                    let name = &function.ident;
                    let message = format!(
                        "`{name}` may return a string, which cannot be multiplied. Convert it \
                         with `to_float` or `to_int`"
                    );
                    return Err(reject(&node, message));
                }
                may_be_text
            }
            Expr::Literal(literal)
                if matches!(literal.inner(), Literal::String(_) | Literal::RawString(_)) =>
            {
                return Err(reject(&node, "a string cannot be multiplied"));
            }
            Expr::Assignment(_) => {
                let message = "an assignment cannot be multiplied. Move it to its own line";
                return Err(reject(&node, message));
            }
            _ => false,
        };
        let node = self.expression(node, ValueUsage::Factor)?;
        Ok(if needs_check {
            call(NUMBER, node)
        } else {
            node
        })
    }

    /// Rewrites the children of an expression. A child that supplies the expression's value
    /// inherits its usage.
    fn expression(&mut self, node: Node<Expr>, usage: ValueUsage) -> RewriteResult {
        if self.depth == DEPTH_MAX {
            let message = format!(
                "expressions are nested more than {DEPTH_MAX} levels deep. Assign some of them \
                 to variables: `part = …`"
            );
            return Err(reject(&node, message));
        }
        if self.count == EXPRESSIONS_MAX {
            let message = format!(
                "the program has more than {EXPRESSIONS_MAX} expressions. Split it across several steps"
            );
            return Err(reject(&node, message));
        }
        self.count += 1;
        self.depth += 1;
        let (span, expr) = node.take();
        let expr = self.rewrite_children(span, expr, usage)?;
        self.depth -= 1;
        Ok(Node::new(span, expr))
    }

    fn rewrite_children(
        &mut self,
        span: Span,
        expr: Expr,
        usage: ValueUsage,
    ) -> Result<Expr, InstrumentationError> {
        Ok(match expr {
            Expr::Literal(literal) => match literal.inner() {
                Literal::String(text) if text.as_literal_string().is_none() => {
                    let joined = Node::new(span, text.rewrite_to_concatenated_strings());
                    self.rewrite(joined, usage)?.into_inner()
                }
                _ => Expr::Literal(literal),
            },
            Expr::Container(container) => Expr::Container(map(container, |container| {
                self.container(container, usage)
            })?),
            Expr::IfStatement(node) => Expr::IfStatement(map(node, |node| {
                Ok(IfStatement {
                    predicate: map(node.predicate, |condition| self.predicate(condition))?,
                    if_node: map(node.if_node, |block| self.block(block, usage))?,
                    else_node: node
                        .else_node
                        .map(|node| map(node, |block| self.block(block, usage)))
                        .transpose()?,
                })
            })?),
            Expr::Op(node) => Expr::Op(map(node, |Op(left, operator, right)| {
                let operand_usage = match operator.inner() {
                    Opcode::Mul => ValueUsage::Factor,
                    Opcode::Add if usage == ValueUsage::Factor => ValueUsage::Factor,
                    Opcode::Add | Opcode::Merge => ValueUsage::Stored,
                    Opcode::Or | Opcode::And | Opcode::Err => usage,
                    _ => ValueUsage::Read,
                };
                let left = Box::new(self.rewrite(*left, operand_usage)?);
                let right = Box::new(self.rewrite(*right, operand_usage)?);
                Ok(Op(left, operator, right))
            })?),
            Expr::Assignment(node) => {
                Expr::Assignment(map(node, |assignment| self.assignment(assignment))?)
            }
            Expr::Query(node) => Expr::Query(map(node, |query| self.query(query))?),
            Expr::FunctionCall(node) => {
                Expr::FunctionCall(map(node, |function| self.function(function, span))?)
            }
            Expr::Unary(node) => Expr::Unary(map(node, |Unary::Not(not)| {
                let not = map(not, |not| {
                    let (mark, inner) = not.take();
                    Ok(Not::new(
                        mark.span(),
                        self.rewrite(*inner, ValueUsage::Read)?,
                    ))
                })?;
                Ok(Unary::Not(not))
            })?),
            Expr::Abort(node) => Expr::Abort(map(node, |abort| {
                let message = abort
                    .message
                    .map(|message| self.rewrite(*message, ValueUsage::Stored));
                Ok(Abort {
                    message: message.transpose()?.map(Box::new),
                })
            })?),
            Expr::Return(node) => Expr::Return(map(node, |node| {
                Ok(Return {
                    expr: Box::new(self.rewrite(*node.expr, ValueUsage::Stored)?),
                })
            })?),
            Expr::Variable(_) | Expr::Break(_) => expr,
        })
    }

    fn container(
        &mut self,
        container: Container,
        usage: ValueUsage,
    ) -> Result<Container, InstrumentationError> {
        Ok(match container {
            Container::Group(node) => {
                let group = map(*node, |Group(inner)| Ok(Group(self.rewrite(inner, usage)?)))?;
                Container::Group(Box::new(group))
            }
            Container::Block(node) => {
                Container::Block(map(node, |block| self.block(block, usage))?)
            }
            Container::Array(node) => Container::Array(map(node, |items| {
                items
                    .into_iter()
                    .map(|item| self.rewrite(item, ValueUsage::Stored))
                    .collect::<Result<Array, _>>()
            })?),
            Container::Object(node) => Container::Object(map(node, |fields| {
                let fields = fields.into_iter();
                let fields = fields
                    .map(|(name, value)| Ok((name, self.rewrite(value, ValueUsage::Stored)?)));
                fields.collect::<Result<Object, _>>()
            })?),
        })
    }

    /// Rewrites a block; its value is that of its last expression.
    fn block(&mut self, block: Block, usage: ValueUsage) -> Result<Block, InstrumentationError> {
        let mut expressions = block.into_inner();
        let last = expressions.pop();
        let mut rewritten = Vec::with_capacity(expressions.len() + 1);
        for expression in expressions {
            rewritten.push(self.rewrite(expression, ValueUsage::Read)?);
        }
        if let Some(last) = last {
            rewritten.push(self.rewrite(last, usage)?);
        }
        Ok(Block(rewritten))
    }

    fn predicate(&mut self, predicate: Predicate) -> Result<Predicate, InstrumentationError> {
        Ok(match predicate {
            Predicate::One(condition) => {
                Predicate::One(Box::new(self.rewrite(*condition, ValueUsage::Read)?))
            }
            Predicate::Many(conditions) => {
                let conditions = conditions
                    .into_iter()
                    .map(|condition| self.rewrite(condition, ValueUsage::Read));
                Predicate::Many(conditions.collect::<Result<_, _>>()?)
            }
        })
    }

    fn assignment(&mut self, assignment: Assignment) -> Result<Assignment, InstrumentationError> {
        Ok(match assignment {
            Assignment::Single { target, op, expr } => {
                self.record_target(&target)?;
                let side_effects = self.side_effects;
                let mut expr = self.rewrite(*expr, ValueUsage::Stored)?;
                if self.checks && op == AssignmentOp::Assign && self.side_effects == side_effects {
                    expr = update_in_place(&target, expr);
                }
                Assignment::Single {
                    target,
                    op,
                    expr: Box::new(expr),
                }
            }
            Assignment::Infallible { ok, err, op, expr } => {
                self.record_target(&ok)?;
                self.record_target(&err)?;
                let expr = Box::new(self.rewrite(*expr, ValueUsage::Stored)?);
                Assignment::Infallible { ok, err, op, expr }
            }
        })
    }

    fn record_target(
        &mut self,
        target: &Node<AssignmentTarget>,
    ) -> Result<(), InstrumentationError> {
        self.side_effects += 1;
        if let AssignmentTarget::Internal(name, _) = target.inner() {
            self.variables.insert(name.clone());
        } else if let AssignmentTarget::Query(query) = target.inner()
            && let QueryTarget::Internal(name) = query.target.inner()
        {
            self.variables.insert(name.clone());
        }
        check_target(target)
    }

    fn query(&mut self, query: Query) -> Result<Query, InstrumentationError> {
        let span = query.target.span();
        let target = map(query.target, |target| {
            Ok(match target {
                QueryTarget::FunctionCall(function) => {
                    QueryTarget::FunctionCall(self.function(function, span)?)
                }
                QueryTarget::Container(container) => {
                    QueryTarget::Container(self.container(container, ValueUsage::Read)?)
                }
                other => other,
            })
        })?;
        Ok(Query { target, ..query })
    }

    fn function(
        &mut self,
        call: FunctionCall,
        span: Span,
    ) -> Result<FunctionCall, InstrumentationError> {
        let name: &str = &call.ident;
        check_available(name, span)?;
        self.side_effects += usize::from(SIDE_EFFECTS.contains(&name));
        self.clock_calls += usize::from(name == "now");

        if self.calls == CALLS_MAX {
            return Err(InstrumentationError {
                span,
                message: format!(
                    "function calls are nested more than {CALLS_MAX} levels deep. Assign some \
                     of them to variables: `part = …`"
                ),
            });
        }
        self.calls += 1;
        let checks = CHECKS
            .iter()
            .filter(|check| self.checks && check.function == &**call.ident.inner());
        let checks: Vec<&ArgumentCheck> = checks.collect();
        let mut arguments = Vec::with_capacity(call.arguments.len());
        for (index, argument) in call.arguments.into_iter().enumerate() {
            let argument = map(argument, |FunctionArgument { ident, expr }| {
                let keyword = ident.as_ref().map(|ident| ident.inner().as_ref());
                let check = checks.iter().find(|check| match keyword {
                    Some(name) => name == check.argument,
                    None => index == check.position,
                });
                let mut expr = self.rewrite(expr, ValueUsage::Read)?;
                if let Some(check) = check {
                    expr = self::call(check.name, expr);
                }
                Ok(FunctionArgument { ident, expr })
            })?;
            arguments.push(argument);
        }
        let closure = call.closure.map(|closure| {
            map(closure, |FunctionClosure { variables, block }| {
                let block = map(block, |block| self.block(block, ValueUsage::Stored))?;
                Ok(FunctionClosure { variables, block })
            })
        });
        self.calls -= 1;
        Ok(FunctionCall {
            ident: call.ident,
            abort_on_error: call.abort_on_error,
            arguments,
            closure: closure.transpose()?,
        })
    }
}

/// Rejects a call to a function that is left out, or that only the instrumentation may insert.
fn check_available(name: &str, span: Span) -> Result<(), InstrumentationError> {
    let is_internal = in_place::as_written(name) != name;
    match unavailable::reason(name).or(is_internal.then_some("it is internal")) {
        Some(reason) => Err(InstrumentationError {
            span,
            message: format!("`{name}` is not available in Hermod: {reason}"),
        }),
        None => Ok(()),
    }
}

/// Makes a call work [in place](in_place) if its result replaces its first argument.
fn update_in_place(target: &AssignmentTarget, node: Node<Expr>) -> Node<Expr> {
    let (span, expr) = node.take();
    let Expr::FunctionCall(call) = expr else {
        return Node::new(span, expr);
    };

    let (call_span, mut call) = call.take();
    if let Some(name) = in_place::name_of(&call.ident)
        && collection_argument(&call).is_some_and(|collection| is_target(collection, target))
    {
        call.ident = Node::new(call.ident.span(), Ident::new(name));
    }
    Node::new(span, Expr::FunctionCall(Node::new(call_span, call)))
}

/// Returns the argument named `value`, or else the first positional one.
fn collection_argument(call: &FunctionCall) -> Option<&Expr> {
    let with_keyword = |keyword| {
        call.arguments
            .iter()
            .find(|argument| argument.ident.as_ref().map(|name| &**name.inner()) == keyword)
    };
    let argument = with_keyword(Some("value")).or_else(|| with_keyword(None))?;
    Some(argument.expr.inner())
}

fn is_target(expr: &Expr, target: &AssignmentTarget) -> bool {
    match (expr, target) {
        (Expr::Variable(read), AssignmentTarget::Internal(written, None)) => {
            read.inner() == written
        }
        (Expr::Query(read), AssignmentTarget::Query(written)) => {
            read.target.inner() == written.target.inner()
                && read.path.inner() == written.path.inner()
        }
        _ => false,
    }
}

/// Rejects an assignment to an array index above the limit.
fn check_target(target: &Node<AssignmentTarget>) -> Result<(), InstrumentationError> {
    let path: Option<&OwnedValuePath> = match target.inner() {
        AssignmentTarget::Query(query) => Some(query.path.inner()),
        AssignmentTarget::Internal(_, path) => path.as_ref(),
        AssignmentTarget::External(path) => path.as_ref().map(|path| &path.path),
        AssignmentTarget::Noop => None,
    };
    let mut segments = path.into_iter().flat_map(|path| &path.segments);
    let is_out_of_range = |segment: &OwnedSegment| matches!(segment, OwnedSegment::Index(index) if index.unsigned_abs() > INDEX_MAX.unsigned_abs());
    if segments.any(is_out_of_range) {
        return Err(InstrumentationError {
            span: target.span(),
            message: format!("cannot assign to an array index above {INDEX_MAX}"),
        });
    }
    Ok(())
}

fn reject(node: &Node<Expr>, message: impl Into<String>) -> InstrumentationError {
    InstrumentationError {
        span: node.span(),
        message: message.into(),
    }
}

/// Wraps an expression in a call to one of Hermod's check functions.
fn call(name: &str, argument: Node<Expr>) -> Node<Expr> {
    let span = argument.span();
    let argument = FunctionArgument {
        ident: None,
        expr: argument,
    };
    let call = FunctionCall {
        ident: Node::new(span, Ident::new(name)),
        abort_on_error: false,
        arguments: vec![Node::new(span, argument)],
        closure: None,
    };
    Node::new(span, Expr::FunctionCall(Node::new(span, call)))
}

fn map<T, U>(
    node: Node<T>,
    change: impl FnOnce(T) -> Result<U, InstrumentationError>,
) -> Result<Node<U>, InstrumentationError> {
    let (span, inner) = node.take();
    Ok(Node::new(span, change(inner)?))
}
