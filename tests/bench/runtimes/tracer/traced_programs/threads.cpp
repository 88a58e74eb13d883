// Threads that share work in many correct ways. It prints the same sums under any schedule.
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstdio>
#include <future>
#include <shared_mutex>
#include <thread>
#include <vector>

std::mutex mutex;
std::shared_mutex shared;
std::condition_variable changed;
std::atomic<long> counted;
pthread_spinlock_t spin;
long turn, spun, written;

double work(int number) {
    double sum = 0;
    for (int round = 0; round < 10; round++) {
        for (long old = counted; !counted.compare_exchange_weak(old, old + 1);) continue;
        pthread_spin_lock(&spin);
        spun++;
        pthread_spin_unlock(&spin);
        try {
            std::unique_lock writing(shared);
            throw ++written;
        } catch (long) {
            sum += 0.25 * round;
        }
        std::unique_lock lock(mutex);
        changed.wait(lock, [&] { return turn % 3 == number; });
        turn++;
        changed.notify_all();
    }
    return sum;
}

int main() {
    pthread_spin_init(&spin, 0);
    std::vector<std::future<double>> workers;
    for (int number = 0; number < 3; number++) workers.push_back(std::async(std::launch::async, work, number));
    double sum = 0;
    for (auto& worker : workers) sum += worker.get();
    int status;
    if (fork() == 0) _exit(++counted);  // The child has the breakpoints too.
    wait(&status);
    std::printf("%ld %ld %ld %ld %.2f %d\n", counted.load(), spun, written, turn, sum, WEXITSTATUS(status));
}
