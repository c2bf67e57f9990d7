// Package schedulertest tests package scheduler in whole coordinators. It has only tests.
package schedulertest
