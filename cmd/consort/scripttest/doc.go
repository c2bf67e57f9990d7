// Package scripttest tests "consort run" as users type it, with the real programs. It has only tests.
package scripttest
