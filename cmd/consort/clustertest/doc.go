// Package clustertest has only tests. They run clusters of coordinators under load and cause faults. They record what
// users and sites were answered, and check that one correct server could have given these answers.
//
// Sites are simulated here. Tests with real agents and codes are in worldtest.
package clustertest
