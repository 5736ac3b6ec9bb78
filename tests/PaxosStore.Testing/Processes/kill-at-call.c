/*
 * A library to preload into a node. It counts the calls of all threads that write or flush files, and kills the process at the Nth (PAXOSTEST_KILL_AT), as by
 * kill -9. That call writes only half of its bytes, or does not flush. (strace can do the same, but counts each thread separately.)
 *
 * It uses no headers and no start files, so that it compiles with nothing but gcc.
 */
#if defined(__x86_64__)
enum { PWRITE = 18, GETPID = 39, KILL = 62, FSYNC = 74, FDATASYNC = 75 };
#elif defined(__aarch64__)
enum { PWRITE = 68, GETPID = 172, KILL = 129, FSYNC = 82, FDATASYNC = 83 };
#else
#error "add the numbers of the system calls for this processor"
#endif

extern long syscall(long number, ...);
extern char *getenv(const char *name);
extern int atoi(const char *text);

static int calls;
static int limit;

__attribute__((constructor)) static void read_limit(void)
{
    const char *text = getenv("PAXOSTEST_KILL_AT");
    limit = text ? atoi(text) : 0;
}

static int is_hit(void) { return limit > 0 && __atomic_add_fetch(&calls, 1, __ATOMIC_SEQ_CST) == limit; }

static void die(void)
{
    syscall(KILL, syscall(GETPID), 9);
    for (;;)
        ;
}

int fsync(int file)
{
    if (is_hit())
        die();
    return (int)syscall(FSYNC, file);
}

int fdatasync(int file)
{
    if (is_hit())
        die();
    return (int)syscall(FDATASYNC, file);
}

long pwrite64(int file, const void *bytes, unsigned long count, long offset)
{
    if (is_hit()) {
        syscall(PWRITE, file, bytes, count / 2, offset);
        die();
    }
    return syscall(PWRITE, file, bytes, count, offset);
}
