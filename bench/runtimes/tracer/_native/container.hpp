// The files of a container, as the tracer sees them. calls/containers.hpp makes them, and lets programs enter them.
#pragma once
#include <string>
#include <vector>

#include "descriptor.hpp"

namespace tracer {

// `source` is a path outside the container, and `target` one inside. `kind` is "bind", "readonly" or "copy", for
// example. Copies with the same `name` share their changes.
struct Mount {
    std::string kind, name, source, target;
};

struct Container {
    std::string root;           // its folder, in the mount namespace of its machine
    std::vector<Mount> mounts;  // a later one may cover a part of an earlier one
};

// The container that the tracer is currently in, if any (host.hpp).
inline const Container* current_container = nullptr;

// Translate a path inside the entered container to its path outside.
inline std::string path_outside_container(const std::string& path) {
    if (!current_container || path[0] != '/') return path;
    for (auto mount = current_container->mounts.rbegin(); mount != current_container->mounts.rend(); mount++) {
        std::string target = mount->target == "/" ? "" : mount->target;
        if ((path + "/").rfind(target + "/", 0) == 0) return mount->source + path.substr(target.size());
    }
    return path;
}

}  // namespace tracer
