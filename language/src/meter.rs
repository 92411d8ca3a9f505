//! What one run of a program may use up, and what its functions know of the message.
//!
//! A run stays on one thread, so its counts stand in that thread's memory: functions of the language are given nothing else.

use std::{
    cell::{Cell, RefCell},
    cmp::Ordering,
    collections::HashMap,
    ops::ControlFlow,
    time::Duration,
};

use hermod_sdk::Decimal;
use rustix::time::{ClockId, clock_gettime};
use vrl::{compiler::ExpressionError, value::Value};

/// Processor time of one run.
pub(crate) const TIME_MAX: Duration = Duration::from_secs(2);
/// Bytes that one run makes, those included that it drops again.
pub(crate) const BYTES_MAX: usize = 128 << 20;
/// How deep a value may nest.
pub(crate) const DEPTH_MAX: usize = 128;
/// Bytes that an element takes beside what it holds.
pub(crate) const ELEMENT_BYTES: usize = 64;
/// Elements of a list that a run can make.
pub(crate) const ELEMENTS_MAX: usize = BYTES_MAX / ELEMENT_BYTES;
/// Steps between two looks at the clock.
const STEPS: u32 = 256;
/// Bytes of a value that is worth a look of its own.
const LARGE: usize = 64 << 10;
/// Numbers whose place is kept from message to message.
const NUMBERS_KEPT: usize = 1_000;

/// Why a run was stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Excess {
    Time,
    Bytes,
    Depth,
}

impl Excess {
    pub(crate) fn text(self) -> String {
        match self {
            Self::Time => format!(
                "works on one message for more than {} seconds",
                TIME_MAX.as_secs()
            ),
            Self::Bytes => format!("makes more than {} MiB of one message", BYTES_MAX >> 20),
            Self::Depth => format!("makes a value that nests deeper than {DEPTH_MAX}"),
        }
    }
}

/// How a number is written whose value the language has.
#[derive(Clone, Debug, Default)]
pub(crate) enum Spelling {
    /// In the shortest way.
    #[default]
    Plain,
    /// As this text.
    Own(String),
    /// There are several that are one to the language, and not the same.
    Unclear,
}

#[derive(Default)]
struct Meter {
    bytes: Cell<usize>,
    /// Steps since the last look at the clock.
    steps: Cell<u32>,
    /// Processor time at which the run is stopped; known from the first look on.
    end: Cell<Option<Duration>>,
    excess: Cell<Option<Excess>>,
    now_ms: Cell<i64>,
    /// What ids are made from, and how many there are.
    seed: RefCell<(String, u32)>,
    /// How the numbers that were read are written, by the bits of their values.
    spellings: RefCell<HashMap<u64, Spelling>>,
}

thread_local! {
    static METER: Meter = Meter::default();
}

/// Begins to count anew, for a message that was taken in at some time.
/// Ids that it makes hang on `salt` and `id`.
pub(crate) fn begin(now_ms: i64, salt: &str, id: &str) {
    METER.with(|meter| {
        meter.bytes.set(0);
        meter.steps.set(0);
        meter.end.set(None);
        meter.excess.set(None);
        meter.now_ms.set(now_ms);
        let mut known = meter.seed.borrow_mut();
        known.0.clear();
        known.0.push_str(salt);
        known.0.push('\n');
        known.0.push_str(id);
        known.1 = 0;
        let mut spellings = meter.spellings.borrow_mut();
        if spellings.capacity() > NUMBERS_KEPT {
            // To empty a large one takes long, and most messages are small.
            *spellings = HashMap::new();
        }
        spellings.clear();
    });
}

/// Counts a step, and looks at the clock from time to time.
pub(crate) fn step() -> ControlFlow<()> {
    METER.with(|meter| {
        let steps = meter.steps.get() + 1;
        if steps < STEPS {
            meter.steps.set(steps);
            return ControlFlow::Continue(());
        }
        match meter.look() {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        }
    })
}

impl Meter {
    /// Looks at the clock. The first look, after less than a few milliseconds, begins to count.
    fn look(&self) -> Result<(), Excess> {
        self.steps.set(0);
        let now = processor_time();
        let end = self.end.get().unwrap_or(now + TIME_MAX);
        self.end.set(Some(end));
        if now < end {
            return Ok(());
        }
        self.excess.set(Some(Excess::Time));
        Err(Excess::Time)
    }
}

fn processor_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(
        u64::try_from(time.tv_sec).unwrap_or_default(),
        u32::try_from(time.tv_nsec).unwrap_or_default(),
    )
}

/// Returns why the last run was stopped.
pub(crate) fn excess() -> Option<Excess> {
    METER.with(|meter| meter.excess.get())
}

/// Counts a value that a program makes or keeps once more.
pub(crate) fn charge(value: &Value) -> Result<(), ExpressionError> {
    if let Value::Integer(_)
    | Value::Float(_)
    | Value::Boolean(_)
    | Value::Null
    | Value::Timestamp(_) = value
    {
        return Ok(());
    }
    METER.with(|meter| {
        let before = meter.bytes.get();
        let mut bytes = before;
        let mut counted = count(value, 0, &mut bytes);
        meter.bytes.set(bytes);
        if bytes - before > LARGE {
            counted = counted.and_then(|()| meter.look());
        }
        counted.map_err(|excess| stop(meter, excess))
    })
}

/// Counts bytes that a function is about to make.
pub(crate) fn charge_bytes(more: usize) -> Result<(), ExpressionError> {
    METER.with(|meter| {
        let bytes = meter.bytes.get().saturating_add(more);
        meter.bytes.set(bytes);
        if bytes > BYTES_MAX {
            return Err(stop(meter, Excess::Bytes));
        }
        Ok(())
    })
}

/// Stops the run because a value nests too deep.
pub(crate) fn too_deep() -> ExpressionError {
    METER.with(|meter| stop(meter, Excess::Depth))
}

/// Programs cannot catch it, as they can other errors.
fn stop(meter: &Meter, excess: Excess) -> ExpressionError {
    meter.excess.set(Some(excess));
    ExpressionError::Interrupted
}

fn count(value: &Value, depth: usize, bytes: &mut usize) -> Result<(), Excess> {
    let own = match value {
        Value::Bytes(text) => text.len(),
        Value::String(text) => text.len(),
        Value::Object(fields) => ELEMENT_BYTES * fields.len(),
        Value::Array(items) => ELEMENT_BYTES * items.len(),
        _ => 0,
    };
    *bytes = bytes.saturating_add(own);
    if *bytes > BYTES_MAX {
        return Err(Excess::Bytes);
    }
    if depth >= DEPTH_MAX {
        return Err(Excess::Depth);
    }
    match value {
        Value::Object(fields) => {
            let mut values = fields.values();
            values.try_for_each(|value| count(value, depth + 1, bytes))
        }
        Value::Array(items) => {
            let mut items = items.iter();
            items.try_for_each(|value| count(value, depth + 1, bytes))
        }
        _ => Ok(()),
    }
}

/// Returns when the message was taken in: the same however often it is run.
pub(crate) fn now_ms() -> i64 {
    METER.with(|meter| meter.now_ms.get())
}

/// Returns a text that no other id of any message is made from, and that is the same however often the message is run.
pub(crate) fn next_seed() -> String {
    METER.with(|meter| {
        let mut seed = meter.seed.borrow_mut();
        seed.1 += 1;
        format!("{}\n{}", seed.1, seed.0)
    })
}

/// Notes how a number was written.
pub(crate) fn spell(bits: u64, text: &str, is_plain: bool) {
    METER.with(|meter| {
        let mut spellings = meter.spellings.borrow_mut();
        let Some(known) = spellings.get_mut(&bits) else {
            let spelling = if is_plain {
                Spelling::Plain
            } else {
                Spelling::Own(text.to_owned())
            };
            spellings.insert(bits, spelling);
            return;
        };
        let is_same = match &*known {
            Spelling::Plain => is_plain || is_same(&f64::from_bits(bits).to_string(), text),
            Spelling::Own(known) => known == text || is_same(known, text),
            Spelling::Unclear => true,
        };
        if !is_same {
            *known = Spelling::Unclear;
        }
    });
}

fn is_same(one: &str, other: &str) -> bool {
    match (Decimal::parse(one), Decimal::parse(other)) {
        (Some(one), Some(other)) => one.compare(&other) == Ordering::Equal,
        _ => false,
    }
}

/// Returns how the numbers with these bits that were read are written.
pub(crate) fn spelling(bits: u64) -> Spelling {
    METER.with(|meter| {
        let spellings = meter.spellings.borrow();
        spellings.get(&bits).cloned().unwrap_or_default()
    })
}
