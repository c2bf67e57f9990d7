// Package attemptstest tests package attempts in whole coordinators. It has only tests.
package attemptstest
