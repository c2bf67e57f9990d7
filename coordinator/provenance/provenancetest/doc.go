// Package provenancetest tests package provenance in whole coordinators. It has only tests.
package provenancetest
