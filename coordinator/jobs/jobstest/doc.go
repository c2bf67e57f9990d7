// Package jobstest tests package jobs in whole coordinators. It has only tests.
package jobstest
