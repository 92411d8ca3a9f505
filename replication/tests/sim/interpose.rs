//! Replaces the C library functions with which the standard library starts threads, blocks them and
//! reads the time, so that the [`scheduler`] controls unmodified code. A function that an
//! executable defines takes precedence over the library's. Outside threads get the real one.
#![expect(
    unsafe_code,
    reason = "C functions can only be replaced through the C ABI"
)]

use std::{
    ffi::{c_int, c_long, c_uint, c_void},
    io, mem, ptr,
    sync::atomic::{AtomicPtr, AtomicU32, Ordering},
    time::Duration,
};

use libc::{clockid_t, cpu_set_t, pthread_attr_t, pthread_t, timespec};

use super::scheduler::{self, ThreadId};

/// How long a yield takes. It exceeds the time for which a log's writer spins.
const YIELD_TIME: Duration = Duration::from_micros(100);

/// Calls the C library's own function, which must have this signature.
macro_rules! real {
    ($name:literal, fn($($type:ty),*) -> $result:ty, $($argument:expr),*) => {{
        type Function = unsafe extern "C" fn($($type),*) -> $result;
        static ADDRESS: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
        if ADDRESS.load(Ordering::Relaxed).is_null() {
            ADDRESS.store(libc::dlsym(libc::RTLD_NEXT, $name.as_ptr()), Ordering::Relaxed);
        }
        mem::transmute::<*mut c_void, Function>(ADDRESS.load(Ordering::Relaxed))($($argument),*)
    }};
}

fn is_simulated() -> bool {
    scheduler::current().is_some() && !scheduler::is_scheduling()
}

fn duration(time: &timespec) -> Duration {
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn fail(errno: c_int) -> c_long {
    // SAFETY: the location is valid for the calling thread.
    unsafe { *libc::__errno_location() = errno };
    -1
}

/// On 64-bit Linux, variadic integer arguments are passed like fixed ones.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    address: usize,
    operation: usize,
    value: usize,
    timeout: usize,
    fifth: usize,
    sixth: usize,
) -> c_long {
    // SAFETY: the caller's arguments are passed on unchanged.
    let real = || unsafe {
        real!(
            c"syscall",
            fn(c_long, usize, usize, usize, usize, usize, usize) -> c_long,
            number,
            address,
            operation,
            value,
            timeout,
            fifth,
            sixth
        )
    };
    if number != libc::SYS_futex || scheduler::is_scheduling() {
        return real();
    }
    match operation as c_int & !libc::FUTEX_PRIVATE_FLAG {
        libc::FUTEX_WAKE => match scheduler::wake(address, value as u32 as usize) {
            (woken, true) => woken as c_long + real().max(0),
            (woken, false) => woken as c_long,
        },
        operation @ (libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET) if is_simulated() => {
            // SAFETY: a futex wait takes the address of a futex, and a timeout or null.
            let (futex, timeout) = unsafe {
                (
                    &*(address as *const AtomicU32),
                    (timeout as *const timespec).as_ref(),
                )
            };
            let deadline = timeout.map(|timeout| match operation {
                libc::FUTEX_WAIT => scheduler::monotonic().saturating_add(duration(timeout)),
                _ => duration(timeout),
            });
            scheduler::wait(address, deadline, || {
                futex.load(Ordering::SeqCst) == value as u32
            });
            match deadline {
                Some(deadline) if deadline <= scheduler::monotonic() => fail(libc::ETIMEDOUT),
                _ => 0,
            }
        }
        _ => match scheduler::wait_outside(address, || (real(), io::Error::last_os_error())) {
            (-1, error) => fail(error.raw_os_error().unwrap()),
            (result, _) => result,
        },
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    if clock != libc::CLOCK_MONOTONIC || !is_simulated() {
        // SAFETY: the caller's arguments are passed on unchanged.
        return unsafe {
            real!(
                c"clock_gettime",
                fn(clockid_t, *mut timespec) -> c_int,
                clock,
                time
            )
        };
    }
    scheduler::count_spin();
    let now = scheduler::monotonic();
    let now = timespec {
        tv_sec: now.as_secs() as i64,
        tv_nsec: now.subsec_nanos().into(),
    };
    // SAFETY: the caller provides the memory for the result.
    unsafe { time.write(now) };
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    left: *mut timespec,
) -> c_int {
    if !is_simulated() {
        // SAFETY: the caller's arguments are passed on unchanged.
        return unsafe {
            real!(
                c"clock_nanosleep",
                fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int,
                clock,
                flags,
                time,
                left
            )
        };
    }
    // SAFETY: the caller provides the time.
    let time = duration(unsafe { &*time });
    scheduler::sleep(match flags {
        libc::TIMER_ABSTIME => time.saturating_sub(scheduler::monotonic()),
        _ => time,
    });
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
    // SAFETY: the two functions have the same requirements.
    match unsafe { clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left) } {
        0 => 0,
        errno => fail(errno) as c_int,
    }
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    if !is_simulated() {
        // SAFETY: the function has no requirements.
        return unsafe { real!(c"sched_yield", fn() -> c_int,) };
    }
    scheduler::advance(YIELD_TIME);
    scheduler::count_spin();
    0
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    if !is_simulated() {
        // SAFETY: the function has no requirements.
        return unsafe { real!(c"fdatasync", fn(c_int) -> c_int, file) };
    }
    super::store::wait_for_sync(file);
    0
}

/// Seeds `rand`'s thread-local generators and the keys of hash maps.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: c_uint) -> isize {
    if !is_simulated() {
        // SAFETY: the caller's arguments are passed on unchanged.
        return unsafe {
            real!(
                c"getrandom",
                fn(*mut u8, usize, c_uint) -> isize,
                buffer,
                length,
                flags
            )
        };
    }

    for index in 0..length {
        // SAFETY: the caller provides a buffer of this length.
        unsafe { buffer.add(index).write(scheduler::random_byte()) };
    }
    length.cast_signed()
}

type ThreadMain = extern "C" fn(*mut c_void) -> *mut c_void;

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    main: ThreadMain,
    argument: *mut c_void,
) -> c_int {
    // SAFETY: these are the caller's arguments, or a function with its own argument.
    let create = |main: ThreadMain, argument: *mut c_void| unsafe {
        real!(
            c"pthread_create",
            fn(*mut pthread_t, *const pthread_attr_t, ThreadMain, *mut c_void) -> c_int,
            handle,
            attributes,
            main,
            argument
        )
    };
    if !is_simulated() {
        return create(main, argument);
    }
    scheduler::spawn(|id| {
        let start = Box::into_raw(Box::new((id, main, argument)));
        assert_eq!(
            create(simulated_main, start.cast()),
            0,
            "cannot start a thread"
        );
        // SAFETY: the handle has just been written.
        unsafe { *handle as usize }
    });
    0
}

extern "C" fn simulated_main(start: *mut c_void) -> *mut c_void {
    struct ExitGuard;
    impl Drop for ExitGuard {
        fn drop(&mut self) {
            scheduler::exit();
        }
    }
    thread_local!(static EXIT: ExitGuard = const { ExitGuard });

    // SAFETY: `pthread_create` leaked this box for this thread.
    let start = unsafe { Box::from_raw(start.cast::<(ThreadId, ThreadMain, *mut c_void)>()) };
    let (id, main, argument) = *start;
    scheduler::start_thread(id);
    // The thread-local that is used first is dropped last.
    EXIT.with(|_| ());
    main(argument)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
    if is_simulated() {
        scheduler::join(handle as usize);
    }
    // SAFETY: the caller's arguments are passed on unchanged.
    unsafe {
        real!(
            c"pthread_join",
            fn(pthread_t, *mut *mut c_void) -> c_int,
            handle,
            result
        )
    }
}

/// Keeps the calling thread, and the threads that it starts, on one CPU: the `nth` that it may use,
/// or else its current one. Passing the turn to another CPU is many times slower.
pub(crate) fn pin_to_cpu(nth: Option<usize>) {
    // SAFETY: all zeros are an empty set, and each call gets that set's size. A failure only costs
    // speed.
    unsafe {
        let mut cpus: cpu_set_t = mem::zeroed();
        libc::sched_getaffinity(0, size_of_val(&cpus), &raw mut cpus);
        let mut allowed =
            (0..libc::CPU_SETSIZE as usize).filter(|cpu| libc::CPU_ISSET(*cpu, &cpus));
        let cpu = nth.and_then(|nth| allowed.nth(nth));
        libc::CPU_ZERO(&mut cpus);
        libc::CPU_SET(
            cpu.unwrap_or(libc::sched_getcpu().max(0) as usize),
            &mut cpus,
        );
        libc::sched_setaffinity(0, size_of_val(&cpus), &raw const cpus);
        // A thread that gets the turn must not preempt the one that is about to wait.
        libc::sched_setscheduler(0, libc::SCHED_BATCH, &mem::zeroed());
    }
}

/// Kills the process after this much real time, unless this is called again before.
pub(crate) fn kill_after(time: Duration) {
    // SAFETY: the function has no requirements.
    unsafe { libc::alarm(time.as_secs() as u32) };
}
