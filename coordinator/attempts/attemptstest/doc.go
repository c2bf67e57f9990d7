// Package attemptstest tests what sites ask of whole coordinators: the packages attempts, sites and credentials. It has
// only tests.
package attemptstest
