// Package importstest tests package imports in whole coordinators. It has only tests.
package importstest
