//! Scripts in Lua (Luau), for what a program cannot say: loops, functions of one's own, several messages of one.
//!
//! A script finds the payload in `msg` and changes it there. It reaches nothing else of the machine, and has the bounds of a program:
//! Luau asks for leave at each turn of a loop, and in the middle of a search for a pattern.

mod value;

use std::sync::{Arc, Mutex, PoisonError};

use crate::{
    context,
    flaw::{Flaw, Flaws},
    meter,
    program::Refusal,
};
use hermod_sdk::{Message, Payload};
use mlua::{Function, Lua, LuaOptions, StdLib, Table, Value, VmState};
use value::Reading;

/// Longest text of a script.
const TEXT_BYTES_MAX: usize = 64 << 10;

/// Most memory of a run.
const MEMORY_MAX: usize = 128 << 20;

/// A run that has taken more leaves no state behind for the next one.
const MEMORY_KEPT: usize = 4 << 20;

/// Most messages that one becomes, and most bytes of them.
const MESSAGES_MAX: usize = 100_000;
const BYTES_MAX: usize = 32 << 20;

/// Functions that a script may call. All others reach the machine, give other answers each time, or cannot be stopped.
const FUNCTIONS: &[&str] = &[
    "assert",
    "error",
    "ipairs",
    "next",
    "pairs",
    "pcall",
    "select",
    "setmetatable",
    "tonumber",
    "tostring",
    "type",
    "xpcall",
    "rawequal",
    "rawget",
    "rawlen",
    "rawset",
];

/// Libraries that it may use, each with what is left out of it.
const LIBRARIES: &[(&str, &[&str])] = &[
    ("bit32", &[]),
    ("math", &["noise", "random", "randomseed"]),
    ("string", &[]),
    ("table", &["clone", "create", "move"]),
    ("utf8", &[]),
];

/// A script that was read; shared by everything that runs it.
#[derive(Debug)]
pub struct Script {
    text: String,
    /// States that nobody works with at the moment.
    idle: Mutex<Vec<State>>,
}

/// An interpreter with the script.
#[derive(Debug)]
struct State {
    lua: Lua,
    script: Function,
    /// What every run finds.
    base: Table,
    /// Marks tables that are lists, since an empty one looks like an object.
    list: Table,
}

/// What a script has made of one image of a message.
struct Made {
    payloads: Vec<Payload>,
    /// Whether it has let out messages of its own.
    is_several: bool,
}

impl Script {
    /// Reads a script.
    ///
    /// # Errors
    /// What is wrong with it, and in which line.
    pub fn compile(text: &str) -> Result<Self, Flaws> {
        let whole = |message: String| Flaws::one(Flaw::new(text, (0, text.len()), message));
        if text.len() > TEXT_BYTES_MAX {
            let message = format!(
                "{} bytes; a script has at most {TEXT_BYTES_MAX}",
                text.len()
            );
            return Err(whole(message));
        }
        if text.trim().is_empty() {
            return Err(whole("there is no script".to_owned()));
        }
        let state = State::new(text).map_err(|error| {
            let (line, message) = said(&error);
            let start = line.map_or(0, |line| {
                text.split_inclusive('\n')
                    .take(line - 1)
                    .map(str::len)
                    .sum()
            });
            Flaws::one(Flaw::new(text, (start, text.len()), message))
        })?;
        Ok(Self {
            text: text.to_owned(),
            idle: Mutex::new(vec![state]),
        })
    }

    /// Runs it on a message; returns what becomes of it. The image before a change is changed as well: what a script hides must not stand
    /// open there.
    ///
    /// # Errors
    /// [`Refusal`] if the script fails, or what it has made cannot be written.
    pub fn run(&self, mut message: Message) -> Result<Vec<Message>, Refusal> {
        let before = message.before.take();
        let is_gone = !context::has_payload(&message.payload) && before.is_some();
        if let Some(before) = before.clone().filter(|_| is_gone) {
            message.payload = before.into();
        }
        let made = self.change(&mut message)?;
        let image = before
            .filter(|_| !is_gone && !made.is_several)
            .and_then(|before| {
                let mut old = message.clone();
                old.payload = before.into();
                // Databases often tell no more of an old row than its key: one on which the script fails does not go on.
                let made = self.change(&mut old).ok()?;
                (!made.is_several).then(|| made.payloads.first().map(Payload::bytes))?
            });
        let id = message.id.clone();
        let messages = made.payloads.into_iter().enumerate().map(|(at, payload)| {
            let (payload, before) = if is_gone {
                (Payload::absent(), Some(payload.bytes()))
            } else {
                (payload, image.clone())
            };
            Message {
                id: if made.is_several {
                    format!("{id}/{at}").into()
                } else {
                    id.clone()
                },
                payload,
                before,
                ..message.clone()
            }
        });
        Ok(messages.collect())
    }

    fn change(&self, message: &mut Message) -> Result<Made, Refusal> {
        meter::begin(message.ingest_time_ms, "", &message.id);
        let idle = self
            .idle
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .pop();
        let state = match idle {
            Some(state) => state,
            None => State::new(&self.text).map_err(|error| refusal(&error))?,
        };
        let made = state.run(message).map_err(|error| refusal(&error))?;
        if state.lua.used_memory() < MEMORY_KEPT {
            self.idle
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push(state);
        }
        Ok(made)
    }
}

impl State {
    fn new(text: &str) -> mlua::Result<Self> {
        let libraries = StdLib::TABLE | StdLib::STRING | StdLib::UTF8 | StdLib::BIT | StdLib::MATH;
        let lua = Lua::new_with(libraries, LuaOptions::default())?;
        lua.set_memory_limit(MEMORY_MAX)?;
        let globals = lua.globals();
        let base = lua.create_table()?;
        for name in FUNCTIONS {
            base.raw_set(*name, globals.raw_get::<Value>(*name)?)?;
        }
        for (name, left_out) in LIBRARIES {
            let library: Table = globals.raw_get(*name)?;
            for function in *left_out {
                library.raw_set(*function, Value::Nil)?;
            }
            library.set_readonly(true);
            base.raw_set(*name, library)?;
        }
        let list = lua.create_table()?;
        list.set_readonly(true);
        base.raw_set("null", Value::NULL)?;
        let marked = list.clone();
        let mark = lua.create_function(move |_, table: Table| {
            table.set_metatable(Some(marked.clone()))?;
            Ok(table)
        })?;
        base.raw_set("list", mark)?;
        base.set_readonly(true);
        let script = lua.load(text).set_name("=script").into_function()?;
        lua.set_interrupt(|_| {
            // Whoever catches the error is stopped again at once.
            if meter::excess().is_none() && meter::step().is_continue() {
                return Ok(VmState::Continue);
            }
            Err(mlua::Error::runtime("it is stopped"))
        });
        Ok(Self {
            lua,
            script,
            base,
            list,
        })
    }

    fn run(&self, message: &mut Message) -> mlua::Result<Made> {
        let lua = &self.lua;
        let environment = lua.create_table()?;
        let inherits = lua.create_table()?;
        inherits.raw_set("__index", &self.base)?;
        environment.set_metatable(Some(inherits))?;
        let bytes = message.payload.bytes();
        let original = message.payload.value().ok().cloned().map(Arc::new);
        let msg = match &original {
            Some(json) => value::to_lua(lua, json, &self.list)?,
            None => Value::String(lua.create_string(&bytes)?),
        };
        environment.raw_set("msg", &msg)?;
        let beside = value::beside(lua, message)?;
        environment.raw_set("metadata", beside.raw_get::<Value>("metadata")?)?;
        environment.raw_set("message", &beside)?;
        let reading = Reading {
            list: self.list.clone(),
        };
        let emitted = Arc::new(Mutex::new((Vec::new(), 0_usize)));
        let (known, writes) = (original.clone(), reading.clone());
        let out = emitted.clone();
        let emit = lua.create_function(move |_, value: Value| {
            let payload = writes.payload(known.as_deref(), &value)?;
            let mut out = out.lock().unwrap_or_else(PoisonError::into_inner);
            out.1 += payload.size();
            if out.0.len() == MESSAGES_MAX || out.1 > BYTES_MAX {
                return Err(mlua::Error::runtime(format!(
                    "it lets out more than {MESSAGES_MAX} messages or {} MiB of one",
                    BYTES_MAX >> 20
                )));
            }
            out.0.push(payload);
            Ok(())
        })?;
        environment.raw_set("emit", emit)?;
        let is_dropped = Arc::new(std::sync::atomic::AtomicBool::new(false));
        let drops = is_dropped.clone();
        let drop_it = lua.create_function(move |_, ()| {
            drops.store(true, std::sync::atomic::Ordering::Relaxed);
            Ok(())
        })?;
        environment.raw_set("drop", drop_it)?;
        self.script.set_environment(environment.clone())?;
        self.script.call::<()>(())?;
        beside.raw_set("metadata", environment.raw_get::<Value>("metadata")?)?;
        value::write_beside(message, &beside)?;
        let payloads =
            std::mem::take(&mut *emitted.lock().unwrap_or_else(PoisonError::into_inner)).0;
        if !payloads.is_empty() || is_dropped.load(std::sync::atomic::Ordering::Relaxed) {
            return Ok(Made {
                is_several: true,
                payloads,
            });
        }
        let msg: Value = environment.raw_get("msg")?;
        let mut payload = reading.payload(original.as_deref(), &msg)?;
        if original.is_some() && payload.value().ok() == original.as_deref() {
            payload = message.payload.clone();
        } else if original.is_some() {
            // Of a key that stands twice a value has one.
            message.payload.value_mut().map_err(mlua::Error::runtime)?;
            if let Ok(value) = payload.value_mut() {
                payload = message.payload.derived(value.take());
            }
        }
        Ok(Made {
            payloads: vec![payload],
            is_several: false,
        })
    }
}

/// Returns what an error says, and the line of the script.
fn said(error: &mlua::Error) -> (Option<usize>, String) {
    let text = match error {
        mlua::Error::SyntaxError { message, .. } | mlua::Error::RuntimeError(message) => {
            message.clone()
        }
        mlua::Error::MemoryError(_) => format!("it takes more than {} MiB", MEMORY_MAX >> 20),
        mlua::Error::CallbackError { cause, .. } => return said(cause),
        other => other.to_string(),
    };
    // What follows is the way to it.
    let text = text
        .split("\nstack traceback:")
        .next()
        .unwrap_or_default()
        .trim();
    let place = text
        .strip_prefix("script:")
        .and_then(|rest| rest.split_once(':'));
    let place =
        place.and_then(|(line, rest)| Some((line.parse::<usize>().ok()?.max(1), rest.trim())));
    match place {
        Some((line, rest)) => (Some(line), rest.to_owned()),
        None => (None, text.to_owned()),
    }
}

fn refusal(error: &mlua::Error) -> Refusal {
    if let Some(excess) = meter::excess() {
        return Refusal(format!("the script {}", excess.text()));
    }
    let (line, message) = said(error);
    Refusal(match line {
        Some(line) => format!("line {line}: {message}"),
        None => message,
    })
}

#[cfg(test)]
mod tests;
