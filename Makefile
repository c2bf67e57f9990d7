# Consort. "make run" starts everything on this machine; "make test" needs only Go and a plain Linux.

VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X consort/shared/telemetry.version=$(VERSION)
TOOLS   := $(CURDIR)/.cache/bin
# The race detector needs a C compiler; a machine without one runs the tests without it.
RACE    := $(if $(shell command -v $$(go env CC)),-race)

# From this number, the tests with faults make their random choices.
SEED    ?= $(shell date +%s)
# How long clusters are tested under faults.
SOAKTIME ?= 30m

export CGO_ENABLED ?= 0
export PATH := $(PATH):$(TOOLS)

.PHONY: run build s3-server test soak soak-cluster mutants lint generate bench fuzz clean

run: build ## build, then coordinator, content store and one local site on loopback
	@exec bin/consort dev $(ARGS)

build: ## bin/consort and bin/consort-agent, static
	go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

test: $(TOOLS)/gotestsum ## all tests with the race detector; the output ends with a summary
	CGO_ENABLED=$(if $(RACE),1,0) $(TOOLS)/gotestsum --format pkgname --hide-summary=skipped -- $(RACE) -timeout 60m ./...

s3-server: ## versitygw, which the tests of the object store need; four minutes
	GOBIN=$(TOOLS) go install github.com/versity/versitygw/cmd/versitygw@v1.8.0

soak: $(TOOLS)/gotestsum soak-cluster ## the long tests in full: random histories, kills at every step, power cuts, faulty sites; over an hour
	CGO_ENABLED=0 $(TOOLS)/gotestsum --format pkgname -- -timeout 2h -run TestModel ./coordinator/state -rapid.checks=300
	CGO_ENABLED=0 $(TOOLS)/gotestsum --format pkgname -- -timeout 2h -count 3 -run 'Kill|PowerCut|TestDay' ./cmd/consort/worldtest ./agent/batch ./coordinator
	CGO_ENABLED=0 go test -v -timeout 1h -run TestMassRemoval ./coordinator -soak
	CGO_ENABLED=0 go test -v -timeout 1h -run TestOAR ./agent/batch/oar -soak
	CGO_ENABLED=0 go test -v -timeout 1h -run TestFaults ./cmd/consort/worldtest -soak -seed $(SEED)

soak-cluster: ## clusters under faults for SOAKTIME, then 20 kills of the leader and an upgrade; needs root
	CGO_ENABLED=0 CONSORT_REQUIRE_ALL=1 go test -v -timeout 0 ./cmd/consort/clustertest -soak -duration $(SOAKTIME) -seed $(SEED)

mutants: ## ten deliberate mistakes, each of which a test must catch; needs root
	scripts/mutants/run $(ARGS)

lint: $(TOOLS)/staticcheck $(TOOLS)/deadcode ## gofmt, vet, staticcheck, unreachable code, generated code that is out of date
	@files=$$(git ls-files '*.go' | xargs gofmt -l); [ -z "$$files" ] || { echo "gofmt would change:"; echo "$$files"; exit 1; }
	go vet ./...
	go vet -tags failpoint ./...
	$(TOOLS)/staticcheck ./...
	@dead=$$($(TOOLS)/deadcode ./cmd/...); [ -z "$$dead" ] || { echo "no program reaches:"; echo "$$dead"; exit 1; }
	scripts/generate --check

generate: ## Go code of the protobuf files, which needs protoc, and the script of the web pages
	scripts/generate

bench: ## the table of docs/benchmarks.md, measured on this machine
	scripts/bench $(ARGS)

fuzz: ## every fuzz target for FUZZTIME (default 10s)
	scripts/fuzz $(FUZZTIME)

$(TOOLS)/%: scripts/tools/go.mod scripts/tools/go.sum
	@mkdir -p $(TOOLS)
	go build -C scripts/tools -o $@ $$(go list -C scripts/tools tool | grep '/$*$$')

clean:
	rm -rf bin .cache
