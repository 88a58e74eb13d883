// Hides the current core and the nondeterministic instructions from programs.
#pragma once
#include <cpuid.h>

#include "../common.hpp"

namespace tracer::arch {

// The first lines of the single mapping in /proc/PID/smaps.
constexpr char smaps_start[] = "00400000-04400000 ---p 00000000 00:00 0 [rollup]\n";

// Whether programs learn the processor's features from the auxiliary vector, and the value that they see for an entry.
constexpr bool has_features_in_auxv = false;
inline Word masked_auxv_value(Word /* type */, Word value) { return value; }

// The prefixes of the lines that are taken from the real /proc/cpuinfo.
inline const std::initializer_list<std::string_view> cpuinfo_fields = {"vendor_id", "cpu family", "model", "flags"};

// Turn those lines into the description of a simulated core. Programs such as Valkey prefer the cycle counter to the
// clock if the flags promise a constant rate. Each counter read costs a ptrace stop, so those flags are hidden too.
inline std::string masked_cpuinfo(std::string lines) {
    for (std::string flag : {" constant_tsc", " nonstop_tsc", " rdrand", " rdseed"})
        if (size_t at = lines.find(flag + " "); at != std::string::npos) lines.erase(at, flag.size());
    return lines + "cpu MHz\t\t: 1000.000\n";
}

struct Cpuid {
    uint32_t eax, ebx, ecx, edx;
};

// The result of `cpuid` without the core's id, hardware random numbers, and transactional memory (HLE and RTM).
inline Cpuid masked_cpuid(uint32_t leaf, uint32_t subleaf) {
    constexpr uint32_t core = 0xff00'0000, rdrand = 1 << 30;                                // in leaf 1
    constexpr uint32_t rdseed = 1 << 18, transactions = 1 << 4 | 1 << 11, rdpid = 1 << 22;  // in leaf 7
    Cpuid result;
    __cpuid_count(leaf, subleaf, result.eax, result.ebx, result.ecx, result.edx);
    if (leaf == 1) result.ebx &= ~core, result.ecx &= ~rdrand;
    if (leaf == 7 && subleaf == 0) result.ebx &= ~(rdseed | transactions), result.ecx &= ~rdpid;
    if (leaf == 0xb || leaf == 0x1f || leaf == 0x8000'0026) result.edx = 0;     // the core id in the topology leaves
    if (leaf == 0x8000'001e) result.eax = result.ecx = 0, result.ebx &= ~0xff;  // AMD's core id
    return result;
}

}  // namespace tracer::arch
