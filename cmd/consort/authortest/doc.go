// Package authortest tests publishing, and the repeating and finding of jobs, with the command line, the pages and a
// real coordinator in one process. It has only tests.
package authortest
