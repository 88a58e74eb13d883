package main

import (
	"sort"
	"time"
)

// Go 1.19 lacks min, max, slices and maps.

type number interface{ int | time.Duration }

func min[T number](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func max[T number](a, b T) T {
	if a > b {
		return a
	}
	return b
}

func cloneSlice[T any](original []T) []T { return append([]T(nil), original...) }

func cloneMap[T any](original map[string]T) map[string]T {
	clone := make(map[string]T, len(original))
	for key, value := range original {
		clone[key] = value
	}
	return clone
}

// reachedByQuorum returns the highest value that a majority of the values reach.
func reachedByQuorum[T number](values []T) T {
	sorted := cloneSlice(values)
	sort.Slice(sorted, func(i, j int) bool { return sorted[i] > sorted[j] })
	return sorted[len(sorted)/2]
}
