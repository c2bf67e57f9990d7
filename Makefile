# Consort. "make run" starts everything on this machine; "make test" needs only Go and a shell.

VERSION := $(firstword $(shell scripts/version))
LDFLAGS := -s -w -X consort/shared/telemetry.version=$(VERSION)
TOOLS   := .cache/bin

# "make install" copies the programs to $(DESTDIR)$(PREFIX)/bin. Not every shell expands PREFIX=~/x.
PREFIX  ?= $(HOME)/.local
expand   = $(if $(filter ~/%,$(firstword $(1)/)),$(subst ~/,$(HOME)/,$(1)/),$(1)/)
absolute = $(if $(and $($(1)),$(filter /%,$(firstword $(call expand,$($(1)))))),$(call expand,$($(1))),\
             $(error $(1) is "$($(1))"; give a path that begins with / or ~/))
BINDIR   = $(call absolute,PREFIX)bin
TARGET   = $(if $(DESTDIR),$(call absolute,DESTDIR))$(BINDIR)

# The packages to test. Those that take longest start first.
PKG     ?= ./cmd/consort/worldtest ./cmd/consort/clustertest ./coordinator ./cmd/... ./agent/... ./...
# Most tests wait more than they compute, so more packages run at a time than there are cores.
EXTRA_PACKAGES = 2
test-all: EXTRA_PACKAGES = 1 # scripts/test-all adds one
TESTFLAGS = -count 1 -vet off -p $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + $(EXTRA_PACKAGES))))
TESTRUN := $(TOOLS)/testrun
TESTSUM := $(TOOLS)/gotestsum --format pkgname
# Compiling takes half of the time of the tests. It is faster without data for debuggers and without collecting its
# garbage, and twice as fast without inlining. Libraries in which the tests spend their time keep the inlining. So do
# package shape and what it uses, because a test counts its allocations. With -trimpath, all clones and the builds that
# tests make share one cache.
# Each pattern but "all" and "work" (this module) slows the go command down, and the last one that matches a package counts.
PLAIN      := work github.com/...
INLINED    := consort/shared/... consort/coordinator/shape github.com/dgraph-io/... github.com/klauspost/...
QUICKFLAGS := $(shell go env GOFLAGS) "-toolexec=env GOGC=off GOMEMLIMIT=900MiB" -trimpath -gcflags=all=-dwarf=false
QUICKFLAGS += $(foreach p,$(PLAIN),"-gcflags=$(p)=-dwarf=false -l") "-gcflags=modernc.org/...=-dwarf=false -l -N"
QUICKFLAGS += $(foreach p,$(INLINED),-gcflags=$(p)=-dwarf=false)
test test-all vet lint s3-server: export GOFLAGS = $(QUICKFLAGS)
# The race detector needs a C compiler.
RACE     = $(if $(shell command -v $$(go env CC)),-race)
# These libraries only compute on buffers, which the race detector would make many times slower.
NORACE  := image/... golang.org/x/image/... compress/... github.com/klauspost/compress/flate golang.org/x/crypto/argon2
# A package that uses sync.Map must not be among them: the linker could take its copy, whose locks the detector misses.
NORACE  += modernc.org/sqlite/lib regexp crypto/internal/fips140/edwards25519/... crypto/internal/fips140/mlkem
# The race detector watches these packages only in "make soak"; docs/developers/testing.md says why.
SIMULATED  := coordinator(/(accounts/.*|attention/.*|cluster/.*|coordtest|filestore|scheduler/schedulertest|state))?
SEQUENTIAL := coordinator/(preview|state/scan|provenance.*|api/(prov|provformat/.*|web/(jobpage|codeform)))|cmd/consort/(author|script)test|shared/(prov.*|rocrate)|examples.*|scripts/.*
# Neither these packages nor their tests start a goroutine.
NO_GOROUTINES := agent/suspect|shared/(config|definition|filelist|inputschema|table|uws|votable)
export WITHOUT_RACE = ^consort/($(SIMULATED)|$(SEQUENTIAL)|$(NO_GOROUTINES))$$
RACEENV  = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 GOFLAGS='$(QUICKFLAGS) $(foreach p,$(NORACE),"-gcflags=$(p)=-dwarf=false -race=false")'
# Builds without the race detector use the flags, and so the cache, of "make test", also when a test starts them.
test-all soak-race: export QUICK_GOFLAGS = $(QUICKFLAGS)

# From this number, the tests with faults make their random choices.
SEED    ?= $(shell date +%s)
# How long clusters are tested under faults.
SOAKTIME ?= 30m

export CGO_ENABLED ?= 0
export CONSORT_CONDA_PREFIX ?= $(wildcard $(HOME)/.cache/consort/erfa)
export PATH := $(PATH):$(CURDIR)/$(TOOLS)

.PHONY: run build install uninstall release s3-server test test-all soak mutants vet lint vuln generate bench fuzz clean

run: build ## build, then coordinator, content store and one local site on loopback
	@exec bin/consort dev $(ARGS)

build: ## bin/consort and bin/consort-agent, static
	go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

install: build ## both programs into PREFIX/bin
	install -d "$(TARGET)"
	install -m 755 bin/consort bin/consort-agent "$(TARGET)"
	@case ":$$PATH:" in *":$(BINDIR):"*) ;; *) echo 'Add the folder to your PATH: export PATH="$(BINDIR):$$PATH"' ;; esac

uninstall:
	rm -f "$(TARGET)/consort" "$(TARGET)/consort-agent"

release: $(TOOLS)/nfpm ## dist/: archives, packages and images for all platforms; settings of Go would change their bytes
	rm -rf dist
	PATH="$(CURDIR)/$(TOOLS):$$PATH" GOFLAGS=-mod=readonly GOEXPERIMENT= go run ./scripts/release

test: $(TESTRUN) $(TOOLS)/gotestsum ## the quick tests, which need only Go and a shell
	@$(TESTRUN) -skipped .cache/test.json $(TESTSUM) --hide-summary skipped --jsonfile .cache/test.json -- \
		-short -exec "'$(CURDIR)/scripts/test-exec'" -timeout 30m $(TESTFLAGS) $(PKG) $(ARGS)

test-all: $(TESTRUN) $(TOOLS)/gotestsum $(TOOLS)/nfpm ## all tests, most with the race detector; those that are skipped say what they need
	@[ -n "$(RACE)" ] || { echo "The race detector needs a C compiler."; [ -z "$$CONSORT_REQUIRE_ALL" ]; }
	@rm -f .cache/test-all.json # root may own it
	@$(if $(RACE),$(RACEENV)) $(TESTRUN) $(TESTSUM) --jsonfile .cache/test-all.json --raw-command -- \
		scripts/test-all '$(RACE)' '$(PKG)' -timeout 75m -parallel 4 $(TESTFLAGS) $(ARGS)

s3-server: ## versitygw, which the tests of the object store need
	GOBIN="$(CURDIR)/$(TOOLS)" go install github.com/versity/versitygw/cmd/versitygw@v1.8.0

# Each part is a target, so that "make -k soak" continues after a failure, and one part can be repeated.
SOAKS := $(addprefix soak-,cluster model kills race race-programs mass release recipes oar lanes warnings faults)
SOAKS += $(addprefix soak-,history memory ways nfs sites)
SOAK      = CGO_ENABLED=0 $(TESTRUN) go test -trimpath -vet off -v -timeout 3h
SOAKRACE  = $(RACEENV) $(TESTRUN) $(TESTSUM) --jsonfile .cache/$@.json -- -count 1 -vet off -timeout 3h -race
SOAKWORLD = $(SOAK) ./cmd/consort/worldtest -soak -seed $(SEED)
.PHONY: $(SOAKS)
$(SOAKS): $(TESTRUN) $(TOOLS)/gotestsum

soak: $(SOAKS) ## the long tests in full: random histories, kills at every step, power cuts, faulty sites; hours

soak-cluster: ## clusters under faults for SOAKTIME, then 20 kills of the leader and an upgrade; needs root
	CONSORT_REQUIRE_ALL=1 $(SOAK) -timeout 0 ./cmd/consort/clustertest -soak -duration $(SOAKTIME) -seed $(SEED)
soak-model:
	$(SOAK) -v=false -run TestModel ./coordinator/state -rapid.checks=300
	$(SOAK) -v=false -run TestNoContentIsLost ./cmd/consort/cli/ownscript -seed $(SEED) -histories 3000
soak-kills:
	$(SOAK) -v=false -count 3 -run 'Kill|PowerCut|TestDay' ./cmd/consort/worldtest ./agent/batch ./coordinator
soak-race:
	$(SOAKRACE) -cpu 1 -exec "'$(CURDIR)/scripts/test-exec'" $$(go list ./... | grep -E "$$WITHOUT_RACE")
soak-race-programs:
	$(SOAKRACE) ./cmd/consort/worldtest -soak \
		-skip 'TestFaults|TestUntidyCodes|TestSlurms|TestCutUpload|TestRebound|TestWaysAgree|TestMemoryCap|TestHistory|TestManyAgents|NFS'
soak-mass:
	$(SOAK) -run 'TestMassRemoval|TestGatherManyRows' ./coordinator -soak
soak-release: $(TOOLS)/nfpm
	$(SOAK) ./scripts/release -soak
soak-recipes:
	$(SOAK) -run TestRecipesForAuthors ./cmd/consort -soak
soak-oar:
	$(SOAK) -run TestOAR ./agent/batch/oar -soak
soak-lanes:
	$(SOAK) -run 'TestLanes|TestCgroups2' ./agent/batch/slurm -soak
soak-warnings:
	$(SOAK) -run TestWarnings ./agent/batch/slurm -soak
soak-faults:
	$(SOAKWORLD) -run 'TestFaults$$|TestUntidyCodes'
soak-history:
	$(SOAKWORLD) -run 'TestHistory|TestManyAgents' -parallel 1
soak-memory:
	$(SOAKWORLD) -run TestMemoryCap
soak-ways:
	$(SOAKWORLD) -run TestWaysAgree -skip NFS
soak-nfs:
	$(SOAKWORLD) -run NFS
soak-sites:
	$(SOAKWORLD) -run 'TestSlurms|TestCutUpload|TestRebound'

mutants: $(TESTRUN) ## deliberate mistakes, each of which a test must catch; needs root
	$(TESTRUN) scripts/mutants/run $(ARGS)

vet:
	go vet ./...

lint: vet $(TOOLS)/staticcheck $(TOOLS)/deadcode ## Go, generated code that is out of date, and new files in other languages
	@files=$$(git ls-files --cached --others --exclude-standard '*.go' | xargs gofmt -l); [ -z "$$files" ] || { echo "gofmt would change:"; echo "$$files"; exit 1; }
	GOOS=darwin GOARCH=arm64 go build -trimpath -o /dev/null ./cmd/consort
	GOOS=windows GOARCH=amd64 go build -trimpath -o /dev/null ./cmd/consort
	$(TOOLS)/staticcheck ./...
	@dead=$$($(TOOLS)/deadcode ./cmd/...); [ -z "$$dead" ] || { echo "no program reaches:"; echo "$$dead"; exit 1; }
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
	rm -rf bin dist .cache
