// A key-value server that never replicates, with a process per connection: replica ADDRESS
#include <arpa/inet.h>
#include <unistd.h>

#include <cstdio>
#include <map>
#include <string>

class Store {
public:
    std::string set(const std::string& key, const std::string& value) {
        values_[key] = value;  // write
        return "ok";
    }

    std::string get(const std::string& key) const {
        auto found = values_.find(key);
        if (found == values_.end()) {
            puts("no such key");  // miss
            return "none";
        }
        return found->second;  // hit
    }

private:
    std::map<std::string, std::string> values_;
};

void serve(int connection) {
    Store store;
    FILE* requests = fdopen(connection, "r");
    char line[200], key[50], value[50];
    while (fgets(line, sizeof line, requests)) {
        if (sscanf(line, "%*s %49s %49s", key, value) == 2)
            dprintf(connection, "%s\n", store.set(key, value).c_str());
        else
            dprintf(connection, "%s\n", store.get(key).c_str());
    }
}

int main(int, char** arguments) {
    sockaddr_in address{AF_INET, htons(7000), {inet_addr(arguments[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, reinterpret_cast<sockaddr*>(&address), sizeof address) || listen(listener, 16)) return 1;
    for (;;) {
        int connection = accept(listener, nullptr, nullptr);
        if (fork() == 0) {
            serve(connection);
            return 0;
        }
        close(connection);
    }
}
