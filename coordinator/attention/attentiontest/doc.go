// Package attentiontest tests package attention in whole coordinators, and the files for Prometheus and Grafana. It has
// only tests.
package attentiontest
