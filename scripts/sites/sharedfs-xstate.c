// Lets user-mode Linux 6.1 run on processors with AMX; sharedfs-up preloads it.
//
// That kernel keeps a fixed number of bytes of a process's registers, and the host accepts them only in their full
// size. This adds zeros for the rest, which a process cannot use without asking the host.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*next)(int, pid_t, void *, void *);

__attribute__((constructor)) static void find_next(void) { next = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, pid_t pid, void *address, void *data) {
	static char whole[1 << 16]; // the guest has one thread, and small stacks
	const struct iovec *part = data;
	long result = next(request, pid, address, data);
	if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE || result == 0 || errno != EFAULT ||
	    part->iov_len >= sizeof whole) {
		return result;
	}
	memcpy(whole, part->iov_base, part->iov_len);
	return next(request, pid, address, &(struct iovec){whole, sizeof whole}); // the host takes as much as it needs
}
