// Package accountstest tests package accounts in whole coordinators. It has only tests.
package accountstest
