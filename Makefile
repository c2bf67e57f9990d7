# Consort. "make run" starts everything on this machine; "make test" needs only Go, git and a shell.

# Not ":=", because scripts/version touches .git, which Go's test cache would take for an edit.
VERSION  = $(firstword $(shell scripts/version))
LDFLAGS  = -s -w -X consort/shared/telemetry.version=$(VERSION)
TOOLS   := .cache/bin

# "make install" copies the programs to $(DESTDIR)$(PREFIX)/bin. Not every shell expands PREFIX=~/x.
PREFIX  ?= $(HOME)/.local
expand   = $(if $(filter ~/%,$(firstword $(1)/)),$(subst ~/,$(HOME)/,$(1)/),$(1)/)
absolute = $(if $(and $($(1)),$(filter /%,$(firstword $(call expand,$($(1)))))),$(call expand,$($(1))),\
             $(error $(1) is "$($(1))"; give a path that begins with / or ~/))
BINDIR   = $(call absolute,PREFIX)bin
TARGET   = $(if $(DESTDIR),$(call absolute,DESTDIR))$(BINDIR)

# The packages to test, and how many at a time. Most tests wait more than they compute.
PKG     ?= ./...
JOBS    ?= $(shell expr $$(getconf _NPROCESSORS_ONLN) + 2)
GOTEST   = -vet off -p $(JOBS)
# Unless PKG names them, "make test" does not compile the packages that have no tests, or only slow tests.
WITH_TESTS = $(shell go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...)
SLOW_FILES = $(shell find agent cmd coordinator scripts shared -name '*_test.go' | xargs grep -l '^[[:space:]]testenv.SlowPackage()')
SLOW_PKG   = $(patsubst %/,consort/%,$(dir $(SLOW_FILES)))
QUICK_PKG  = $(patsubst ./...,$(filter-out $(SLOW_PKG),$(WITH_TESTS)),$(PKG))
LEFT_OUT   = $(if $(filter-out 0,$(CONSORT_SLOW)),,$(filter $(SLOW_PKG),$(shell go list -find $(QUICK_PKG))))
# testrun removes the processes, mounts and files that tests leave behind, also after Ctrl-C.
TESTRUN := $(TOOLS)/testrun
# Compiling takes longer than the quick tests. So nothing has data for debuggers, this module ("work") is not inlined,
# SQLite is not optimized, and the compiler does not collect its garbage.
TEST_GOFLAGS := $(shell go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false "-gcflags=work=-l -dwarf=false"
TEST_GOFLAGS += "-gcflags=modernc.org/...=-N -l -dwarf=false" "-toolexec=env GOGC=off GOMEMLIMIT=900MiB"
test test-race test-system compile-tests mutants vet lint: export GOFLAGS = $(TEST_GOFLAGS)

export CGO_ENABLED ?= 0
export CONSORT_CONDA_PREFIX ?= $(wildcard $(HOME)/.cache/consort/erfa)
export PATH := $(PATH):$(CURDIR)/$(TOOLS)
unexport MAKEFLAGS PKG JOBS ARGS # some tests start make

# Only the client runs on other systems.
SYSTEM   := $(shell uname -s)
PROGRAMS := consort $(if $(filter Linux,$(SYSTEM)),consort-agent)
ifneq ($(SYSTEM),Linux)
NEEDS_LINUX := $(filter-out build install uninstall clean,$(or $(MAKECMDGOALS),run))
$(if $(NEEDS_LINUX),$(error "make $(NEEDS_LINUX)" needs Linux. On this system, "make install" installs the client; \
  see docs/users/macos-windows.md))
endif

.PHONY: run federation build install uninstall release test test-all test-race test-system compile-tests mutants
.PHONY: vet lint vuln generate bench fuzz clean

run: build ## build, then coordinator, content store and one local site on loopback
	@exec bin/consort dev $(ARGS)

federation: build ## build, then three coordinators and two sites on loopback; see docs/federation.md
	@PATH="$(CURDIR)/bin:$$PATH" exec examples/federation/run.sh

build: ## bin/consort and bin/consort-agent, static
	go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ $(addprefix ./cmd/,$(PROGRAMS))

install: build ## the programs into PREFIX/bin
	install -d "$(TARGET)"
	install -m 755 $(addprefix bin/,$(PROGRAMS)) "$(TARGET)"
	@case ":$$PATH:" in *":$(BINDIR):"*) ;; *) echo 'Add the folder to your PATH: export PATH="$(BINDIR):$$PATH"' ;; esac

uninstall:
	rm -f "$(TARGET)/consort" "$(TARGET)/consort-agent"

release: $(TOOLS)/nfpm ## dist/: archives, packages and images for all platforms; settings of Go would change their bytes
	rm -rf dist
	PATH="$(CURDIR)/$(TOOLS):$$PATH" GOFLAGS=-mod=readonly GOEXPERIMENT= go run ./scripts/release

test: $(TESTRUN) ## the quick tests, which need only Go, git and a shell
	@$(TESTRUN) go test $(GOTEST) -timeout 30m $(QUICK_PKG) $(ARGS)
	@$(if $(LEFT_OUT),echo 'No test has run in $(LEFT_OUT). All tests there are slow; use "make test-all".')

test-all: test-race test-system ## the quick and the slow tests; a skipped test says what it needs

test-race: $(TESTRUN) $(TOOLS)/gotestsum ## all tests of the packages whose goroutines share state, with the race detector
	$(TESTRUN) scripts/test-slow race '$(PKG)' $(GOTEST) $(ARGS)

test-system: $(TESTRUN) $(TOOLS)/gotestsum ## all tests of the other packages, without the race detector
	$(TESTRUN) scripts/test-slow system '$(PKG)' $(GOTEST) $(ARGS)

compile-tests: $(TESTRUN) $(TOOLS)/gotestsum ## compile once what several stages of .ci/run need
	go list -export -test -deps ./... >/dev/null

include scripts/soak.mk

mutants: $(TESTRUN) ## deliberate mistakes, each of which a test must catch; needs root
	$(TESTRUN) scripts/mutants/run $(ARGS)

vet:
	go vet ./...

lint: vet $(TOOLS)/staticcheck $(TOOLS)/deadcode ## Go, generated code that is out of date, and new files in other languages
	@files=$$(git ls-files --cached --others --exclude-standard '*.go' | xargs gofmt -l); [ -z "$$files" ] || { echo "gofmt would change:"; echo "$$files"; exit 1; }
	scripts/lint/client darwin arm64
	scripts/lint/client windows amd64
	GOGC=400 $(TOOLS)/staticcheck ./...
	@dead=$$(GOGC=400 $(TOOLS)/deadcode ./cmd/...); [ -z "$$dead" ] || { echo "no program reaches:"; echo "$$dead"; exit 1; }
	scripts/generate --check
	scripts/lint/install
	scripts/lint/run

vuln: $(TOOLS)/govulncheck ## known vulnerabilities that the programs can reach; needs the internet
	$(TOOLS)/govulncheck ./cmd/...

generate: ## Go code of the protobuf files, which needs protoc, and the script of the web pages
	scripts/generate

bench: ## the table of docs/reference/benchmarks.md, measured on this machine
	scripts/bench $(ARGS)

fuzz: ## every fuzz target for FUZZTIME (default 10s)
	scripts/fuzz $(FUZZTIME)

$(TESTRUN): $(wildcard scripts/testrun/*.go)
	go build -o $@ ./scripts/testrun

$(TOOLS)/%: scripts/tools/go.mod scripts/tools/go.sum
	go build -C scripts/tools -o ../../$@ $$(sed -n '/^tool (/,/^)/p' $< | grep '/$*$$')

clean:
	rm -rf bin dist .cache "$${XDG_CACHE_HOME:-$(HOME)/.cache}/consort/test-programs$(CURDIR)"
