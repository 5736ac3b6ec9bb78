// Mends two faults of .NET 10's garbage collector, each of which stops all threads of a native server for about 100 ms
// per million objects. The linker sends the collector's calls of two functions of the runtime through this file; see
// PaxosStore.Server.csproj, which also lists the runtimes on which we have checked it.
//
// Delete each half, and at last the file, when the oldest runtime that we build with has the mend of its report.

#include <stdatomic.h>
#include <stdbool.h>
#include <time.h>

// The linker names a wrapper and the wrapped function after the C++ symbol.
#define SUSPEND_EE "_ZN15GCToEEInterface9SuspendEEE14SUSPEND_REASON"
#define CREATE_THREAD "_ZN15GCToEEInterface12CreateThreadEPFvPvES0_bPKc"

typedef void (*thread_start)(void *argument);

// https://github.com/dotnet/runtime/issues/132064
//
// The background collector yields to a young collection only while this counter is positive. CoreCLR raises it when it
// suspends the threads, and the native runtime does not. So a young collection stops all other threads, and then waits
// until the background collector has marked the whole heap. The counter may fall as soon as the suspension is complete,
// because the background collector then waits like every other thread.
extern atomic_int g_fSuspensionPending;

void runtime_suspend(int reason) __asm__("__real_" SUSPEND_EE);
void suspend(int reason) __asm__("__wrap_" SUSPEND_EE);

void suspend(int reason)
{
    atomic_fetch_add(&g_fSuspensionPending, 1);
    runtime_suspend(reason);
    atomic_fetch_sub(&g_fSuspensionPending, 1);
}

// https://github.com/dotnet/runtime/pull/119383
//
// The background collector's thread ends when it is idle. The next full collection creates another, and runs in the
// background only if that thread has already stored itself in this variable. Otherwise it blocks. So wait for the
// store. It needs no lock, and the thread can't end meanwhile, because the caller holds the lock for that.
extern void *_Atomic background_thread __asm__("_ZN3WKS7gc_heap10bgc_threadE");

void start_background_thread(void *heap) __asm__("_ZN3WKS7gc_heap15bgc_thread_stubEPv");
bool runtime_create_thread(thread_start, void *, bool, const char *) __asm__("__real_" CREATE_THREAD);
bool create_thread(thread_start, void *, bool, const char *) __asm__("__wrap_" CREATE_THREAD);

bool create_thread(thread_start start, void *argument, bool is_suspendable, const char *name)
{
    const struct timespec pause = {.tv_nsec = 50000};
    bool is_created = runtime_create_thread(start, argument, is_suspendable, name);
    while (is_created && start == start_background_thread && !atomic_load(&background_thread))
    {
        nanosleep(&pause, NULL);
    }

    return is_created;
}
