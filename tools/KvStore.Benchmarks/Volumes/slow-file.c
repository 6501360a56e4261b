// A file that is as slow as a cloud volume, to be put under a loop device. Its data is kept in memory.
// Requests share one queue. Each takes its bytes at the volume's throughput, but at least one operation, and then the
// latency. Usage: slow-file MOUNT_FILE GIGABYTES MEGABYTES_PER_SECOND IOPS LATENCY_MICROSECONDS
#define _GNU_SOURCE
#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fuse3/fuse.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int data;
static double bytes_per_second, iops, latency, busy_until;
static pthread_mutex_t queue = PTHREAD_MUTEX_INITIALIZER;

static double larger(double a, double b) { return a > b ? a : b; }

static void wait_for_turn(size_t bytes) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    pthread_mutex_lock(&queue);
    busy_until = larger(busy_until, time.tv_sec + time.tv_nsec / 1e9) + larger(bytes / bytes_per_second, 1 / iops);
    double done = busy_until + latency;
    pthread_mutex_unlock(&queue);
    time.tv_sec = done;
    time.tv_nsec = (done - time.tv_sec) * 1e9;
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
}

static int result(ssize_t count) { return count < 0 ? -errno : count; }

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
    connection->max_background = connection->congestion_threshold = 256;
    return NULL;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
    return result(fstat(data, status));
}

static int on_read(const char *path, char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file) {
    wait_for_turn(bytes);
    return result(pread(data, buffer, bytes, offset));
}

static int on_write(const char *path, const char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file) {
    wait_for_turn(bytes);
    return result(pwrite(data, buffer, bytes, offset));
}

int main(int count, char **arguments) {
    if (count != 6) return 2;
    data = memfd_create("disk", 0);
    if (ftruncate(data, atoll(arguments[2]) << 30) != 0) return 1;
    bytes_per_second = atof(arguments[3]) * 1e6;
    iops = atof(arguments[4]);
    latency = atof(arguments[5]) / 1e6;
    struct fuse_operations operations = {.init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write};
    char *options[] = {arguments[0], "-f", "-o", "max_threads=128", arguments[1]};
    return fuse_main(5, options, &operations, NULL);
}
