// Hides the current core and the nondeterministic instructions from programs. They see only the features of AT_HWCAP
// up to "sb", and so none of these:
//
//   RNDR                     returns random numbers, and cannot be trapped
//   pointer authentication   has random keys; memory tagging likewise has random tags
//   SME                      has registers that an injected system call would discard
#pragma once
#include <sys/auxv.h>

#include "../common.hpp"

namespace tracer::arch {

// The names that /proc/cpuinfo has for the bits of AT_HWCAP, from bit 0 on.
constexpr const char* hwcap_names[] = {
    "fp",      "asimd",  "evtstrm",  "aes",      "pmull", "sha1",  "sha2",   "crc32", "atomics", "fphp",
    "asimdhp", "cpuid",  "asimdrdm", "jscvt",    "fcma",  "lrcpc", "dcpop",  "sha3",  "sm3",     "sm4",
    "asimddp", "sha512", "sve",      "asimdfhm", "dit",   "uscat", "ilrcpc", "flagm", "ssbs",    "sb",
};

// The first lines of the single mapping in the simulated /proc/PID/smaps.
// Redis tests ARM64 kernels for a copy-on-write bug: it exits unless a page that it wrote before a fork is listed as
// shared and dirty. The mapping therefore covers all addresses.
constexpr char smaps_start[] = "00400000-1000000000000 ---p 00000000 00:00 0 [rollup]\nShared_Dirty: 4 kB\n";

constexpr bool has_features_in_auxv = true;

// The value that programs see for an entry of the auxiliary vector.
inline Word masked_auxv_value(Word type, Word value) {
    constexpr Word at_hwcap3 = 29, at_hwcap4 = 30;
    constexpr Word known_bits = (Word{1} << std::size(hwcap_names)) - 1;
    constexpr Word cpuid = 1 << 11;  // permits reading the ID registers, which name the core and all its features
    constexpr Word sve = 1 << 22;    // is hidden for the same reason as SME
    if (type == AT_HWCAP) return value & known_bits & ~(cpuid | sve);
    return type == AT_HWCAP2 || type == at_hwcap3 || type == at_hwcap4 ? 0 : value;
}

// The prefixes of the lines that are taken from the real /proc/cpuinfo, and passed to `masked_cpuinfo`.
inline const std::initializer_list<std::string_view> cpuinfo_fields = {"CPU "};

inline std::string masked_cpuinfo(std::string lines) {
    Word hwcap = masked_auxv_value(AT_HWCAP, getauxval(AT_HWCAP));
    std::string features;
    for (size_t bit = 0; bit < std::size(hwcap_names); bit++)
        if (hwcap >> bit & 1) features += std::string(" ") + hwcap_names[bit];
    return "BogoMIPS\t: 2000.00\nFeatures\t:" + features + "\n" + lines;  // twice the counter's frequency in MHz
}

}  // namespace tracer::arch
