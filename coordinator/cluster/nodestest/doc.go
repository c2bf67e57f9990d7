// Package nodestest tests package cluster in whole coordinators. It has only tests.
package nodestest
