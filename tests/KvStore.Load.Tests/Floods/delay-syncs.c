// delay-syncs FILE PROGRAM [ARGUMENT...] becomes the program, and delays each of its syncs by as many milliseconds as
// the file has bytes. A seccomp filter hands only the syncs to a child process (seccomp_unotify(2), Linux 5.5).
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *delay_file;
static int listener;

static int intercept_syncs(void) {
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = {.len = sizeof rules / sizeof *rules, .filter = rules};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
}

// The sync succeeds without reaching the disk, so that the machine's own stalls are no part of the delay.
static void *answer_later(void *id) {
  struct stat delay;
  if (stat(delay_file, &delay) == 0)
    usleep((useconds_t)delay.st_size * 1000);
  struct seccomp_notif_resp success = {.id = (uintptr_t)id};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &success);
  return NULL;
}

static void answer_syncs(void) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (;;) {
    struct seccomp_notif sync = {0};
    pthread_t thread;
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &sync) != 0)
      continue; // A signal has interrupted the sync.
    if (pthread_create(&thread, NULL, answer_later, (void *)(uintptr_t)sync.id) != 0)
      errx(1, "cannot start a thread");
    pthread_detach(thread);
  }
}

int main(int count, char **words) {
  if (count < 3)
    errx(2, "usage: delay-syncs FILE PROGRAM [ARGUMENT...]");
  delay_file = words[1];
  listener = intercept_syncs();
  if (listener < 0)
    err(1, "seccomp");
  pid_t child = fork();
  if (child < 0)
    err(1, "fork");
  if (child == 0)
    answer_syncs();
  execv(words[2], words + 2);
  err(1, "%s", words[2]);
}
