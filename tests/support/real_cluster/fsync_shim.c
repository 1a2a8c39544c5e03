/*
 * Injects disk faults into the executable (LD_PRELOAD). Counts the calls that make data durable, and lets one of them fail, hang, write only a part
 * or end the process, as requested in the control file, which shim.ts writes. Bun calls fdatasync and fsync by name and pwritev through syscall().
 * It writes single buffers with direct system calls, which cannot be intercepted here.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { NOTHING, FAIL, FAIL_DONE, STALL, DIE_BEFORE, DIE_TORN, DIE_AFTER, FULL, STALL_ALL, SLOW };

struct control {
  /** Kind of fault. shim.ts writes this field last. */
  atomic_int armed;
  /** Number of calls before the fault. */
  atomic_int after;
  /** STALL and SLOW: milliseconds. DIE_TORN: thousandths of the data to write. */
  atomic_int argument;
  /** Calls since the control file was created, in all processes. */
  atomic_int calls;
  atomic_int hits;
};

static struct control *control;
static int (*real_fdatasync)(int);
static int (*real_fsync)(int);
static long (*real_syscall)(long, ...);

__attribute__((constructor)) static void prepare(void) {
  real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
  real_fsync = dlsym(RTLD_NEXT, "fsync");
  real_syscall = dlsym(RTLD_NEXT, "syscall");
  const char *path = getenv("FSYNC_SHIM");
  if (path == NULL) return;
  int file = open(path, O_RDWR | O_CLOEXEC);
  if (file < 0) return;
  void *at = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (at != MAP_FAILED) control = at;
  close(file);
}

/** Returns the fault of the current call. Every fault except FULL, STALL_ALL and SLOW happens once. */
static int fault(void) {
  if (control == NULL) return NOTHING;
  atomic_fetch_add(&control->calls, 1);
  int kind = atomic_load(&control->armed);
  if (kind == NOTHING || atomic_fetch_sub(&control->after, 1) > 0) return NOTHING;
  if (kind != FULL && kind != STALL_ALL && kind != SLOW && !atomic_compare_exchange_strong(&control->armed, &kind, NOTHING)) return NOTHING;
  atomic_fetch_add(&control->hits, 1);
  return kind;
}

static void die(void) {
  kill(getpid(), SIGKILL);
  for (;;) pause();
}

static int failed(int error) {
  errno = error;
  return -1;
}

static void stall(void) {
  int left = atomic_load(&control->argument);
  struct timespec rest = { left / 1000, left % 1000 * 1000000L };
  while (nanosleep(&rest, &rest) != 0 && errno == EINTR) {
  }
}

/** Waits until the fault ends. */
static void stall_all(void) {
  struct timespec rest = { 0, 5000000L };
  while (atomic_load(&control->armed) == STALL_ALL) nanosleep(&rest, NULL);
}

static int synced(int (*real)(int), int file) {
  switch (fault()) {
    case FAIL: return failed(EIO);
    case FAIL_DONE: real(file); return failed(EIO);
    case FULL: return atomic_load(&control->argument) == 1 ? real(file) : failed(ENOSPC);
    case STALL: case SLOW: stall(); break;
    case STALL_ALL: stall_all(); break;
    case DIE_BEFORE: case DIE_TORN: die(); break;
    case DIE_AFTER: real(file); die(); break;
  }
  return real(file);
}

int fdatasync(int file) { return synced(real_fdatasync, file); }
int fsync(int file) { return synced(real_fsync, file); }

/** Writes only the first bytes of the buffers. */
static void tear(int file, const struct iovec *buffers, long count, long offset) {
  long bytes = 0;
  fcntl(file, F_SETFL, fcntl(file, F_GETFL) & ~O_DIRECT); // Direct I/O would refuse a part of a sector.
  for (long i = 0; i < count; i++) bytes += buffers[i].iov_len;
  bytes = bytes * atomic_load(&control->argument) / 1000;
  for (long i = 0; i < count && bytes > 0; i++) {
    long part = (long)buffers[i].iov_len < bytes ? (long)buffers[i].iov_len : bytes;
    if (pwrite(file, buffers[i].iov_base, part, offset) != part) break;
    bytes -= part;
    offset += part;
  }
  die();
}

long syscall(long number, ...) {
  va_list list;
  va_start(list, number);
  long a = va_arg(list, long), b = va_arg(list, long), c = va_arg(list, long), d = va_arg(list, long), e = va_arg(list, long),
       f = va_arg(list, long);
  va_end(list);
  if (number == SYS_pwritev || number == SYS_pwritev2) {
    switch (fault()) {
      case FAIL: return failed(EIO);
      case FAIL_DONE: real_syscall(number, a, b, c, d, e, f); return failed(EIO);
      case FULL: return failed(ENOSPC);
      case STALL: case SLOW: stall(); break;
      case STALL_ALL: stall_all(); break;
      case DIE_BEFORE: die(); break;
      case DIE_TORN: tear((int)a, (const struct iovec *)b, c, d); break;
      case DIE_AFTER: real_syscall(number, a, b, c, d, e, f); die(); break;
    }
  }
  return real_syscall(number, a, b, c, d, e, f);
}
