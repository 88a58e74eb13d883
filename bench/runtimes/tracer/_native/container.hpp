// The files of a container, as the tracer sees them. calls/containers.hpp makes them, and lets programs enter them.
#pragma once
#include <string>
#include <vector>

#include "descriptor.hpp"

namespace tracer {

struct Mount {
    std::string kind, name, source, target;
};

struct Container {
    std::string root;           // its folder, in the mount namespace of its machine
    std::vector<Mount> mounts;  // a later one may cover a part of an earlier one
};

// The container that the tracer is currently in, if any (host.hpp).
inline const Container* entered = nullptr;

// Translate a path inside the entered container to its path outside.
inline std::string outer_path(const std::string& path) {
    if (!entered || path[0] != '/') return path;
    for (auto mount = entered->mounts.rbegin(); mount != entered->mounts.rend(); mount++) {
        std::string target = mount->target == "/" ? "" : mount->target;
        if ((path + "/").rfind(target + "/", 0) == 0) return mount->source + path.substr(target.size());
    }
    return path;
}

}  // namespace tracer
