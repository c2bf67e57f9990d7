# "make soak": the long tests in full. The Makefile includes this file. ".ci/install soak" installs what they need.

# From this number, the tests with faults make their random choices.
SEED     ?= $(shell date +%s)
# How long clusters are tested under faults.
SOAKTIME ?= 30m

# Each part is a target, so that "make -k soak" continues after a failure, and one part can be repeated. ARGS are
# further flags of go test.
SOAKS := $(addprefix soak-,cluster model kills race race-programs mass coordinator release manual packages batch faults)
SOAKS += $(addprefix soak-,history memory ways moves nfs sites browser upgrades world reads habits scripts clients steady)
SOAK      = CONSORT_SLOW=1 CGO_ENABLED=0 $(TESTRUN) go test -count 1 -vet off -v -timeout 3h
SOAKWORLD = $(SOAK) ./cmd/consort/worldtest -soak -seed $(SEED)
.PHONY: soak soak-changed $(SOAKS)
$(SOAKS): $(TESTRUN)
$(SOAKS): export GOFLAGS := $(shell go env GOFLAGS) -trimpath
# Many of these tests run nowhere else, so a missing program is a failure. The schemas have the default of .ci/run.
$(SOAKS): export CONSORT_REQUIRE_ALL ?= 1
$(SOAKS): export CONSORT_SCHEMAS ?= $(wildcard ../shared/spec/schemas)

# The tests of worldtest that have a part of their own. soak-world runs all the others.
WORLD_KILLS    := Kill
WORLD_FAULTS   := TestFaults$$|TestUntidyCodes
WORLD_HISTORY  := TestHistory|TestManyAgents
WORLD_MEMORY   := TestMemoryCap
WORLD_STEADY   := TestSteadyLoad
WORLD_WAYS     := TestWaysAgree
WORLD_MOVES    := TestMoves|TestStartDuringMove|TestFreeSiteTakesJobsWithPackages
WORLD_NFS      := NFS
WORLD_SITES    := TestSlurms|TestCutUpload|TestRebound
WORLD_BROWSER  := TestBrowser|TestPortalOfOpus
WORLD_UPGRADES := TestReleases|TestReleasedStages|TestStudyOfTwoDays
WORLD_CLIENTS  := TestKeycloak|TestSchemathesis|TestGenerated
WORLD_LARGE    := $(WORLD_FAULTS)|$(WORLD_HISTORY)|$(WORLD_MEMORY)|$(WORLD_STEADY)|$(WORLD_WAYS)|$(WORLD_NFS)|$(WORLD_SITES)

soak: $(SOAKS) ## the long tests in full: random histories, kills at every step, power cuts, faulty sites; hours

ifneq ($(filter soak-changed,$(MAKECMDGOALS)),)
CHANGED_PARTS := $(shell scripts/soak-parts '$(SINCE)' || echo failed)
$(if $(filter failed,$(CHANGED_PARTS)),$(error the changed files are not known))
endif

soak-changed: $(CHANGED_PARTS) ## the parts of the soak that cover the files changed since the commit SINCE
	@echo "These parts of the soak have passed: $(or $(CHANGED_PARTS),none was needed)"

soak-cluster: ## clusters under faults for SOAKTIME, then 20 kills of the leader and an upgrade; needs root
	$(SOAK) -timeout 0 ./cmd/consort/clustertest -soak -duration $(SOAKTIME) -seed $(SEED) $(ARGS)
soak-model:
	$(SOAK) -v=false -run TestModel ./coordinator/state -rapid.checks=300 $(ARGS)
	$(SOAK) -v=false -run TestNoContentIsLost ./cmd/consort/cli/receive -seed $(SEED) -histories 3000 $(ARGS)
	$(SOAK) -v=false ./cmd/consort/cli/status -histories 1000 $(ARGS)
soak-kills:
	$(SOAK) -v=false -count 3 -run '$(WORLD_KILLS)|PowerCut|TestDay' ./cmd/consort/worldtest ./agent/batch ./coordinator \
		-soak $(ARGS)
soak-race: $(TOOLS)/gotestsum
	$(TESTRUN) scripts/test-slow all-race ./... -vet off -timeout 3h $(ARGS)
soak-race-programs: $(TOOLS)/gotestsum
	$(TESTRUN) scripts/test-slow race ./cmd/consort/worldtest -vet off -timeout 3h -soak -skip '$(WORLD_LARGE)' $(ARGS)
soak-mass:
	$(SOAK) -run 'TestMassRemoval|TestGatherManyRows' ./coordinator -soak $(ARGS)
soak-coordinator: $(TOOLS)/versitygw
	$(SOAK) ./coordinator/filestore ./coordinator/attention/attentiontest ./coordinator/shape -soak $(ARGS)
soak-release: $(TOOLS)/nfpm
	$(SOAK) ./scripts/release -soak $(ARGS)
soak-manual: $(TOOLS)/nfpm
	$(SOAK) ./cmd/consort -soak $(ARGS)
soak-packages:
	$(SOAK) -run TestProjects ./shared/packages/solve -soak $(ARGS)
	$(SOAK) ./agent/environment -soak $(ARGS)
	$(SOAK) -run TestCompiledPackages ./cmd/consort/scripttest -soak $(ARGS)
soak-batch:
	$(SOAK) -p 1 ./agent/batch/slurm ./agent/batch/oar ./cmd/consort-agent -soak $(ARGS)
soak-faults:
	$(SOAKWORLD) -run '$(WORLD_FAULTS)' $(ARGS)
soak-history:
	$(SOAKWORLD) -run '$(WORLD_HISTORY)' -parallel 1 $(ARGS)
soak-memory:
	$(SOAKWORLD) -run '$(WORLD_MEMORY)' $(ARGS)
	$(SOAK) -run TestFormatsMemory ./shared/prov -soak $(ARGS)
	$(SOAK) -run TestMemoryOfProvenance ./cmd/consort/scripttest -soak $(ARGS)
soak-steady:
	$(SOAKWORLD) -run '$(WORLD_STEADY)' $(ARGS)
soak-ways:
	$(SOAKWORLD) -run '$(WORLD_WAYS)' -skip '$(WORLD_NFS)' $(ARGS)
soak-moves:
	$(SOAKWORLD) -run '$(WORLD_MOVES)' $(ARGS)
soak-nfs:
	$(SOAKWORLD) -run '$(WORLD_NFS)' $(ARGS)
soak-sites:
	$(SOAKWORLD) -run '$(WORLD_SITES)' $(ARGS)
soak-browser:
	$(SOAKWORLD) -run '$(WORLD_BROWSER)' $(ARGS)
soak-upgrades:
	$(SOAKWORLD) -run '$(WORLD_UPGRADES)' -parallel 4 $(ARGS)
soak-clients:
	$(SOAKWORLD) -run '$(WORLD_CLIENTS)' -parallel 1 $(ARGS)
	$(SOAK) -run TestValidators ./shared/rocrate -soak $(ARGS)
soak-world:
	$(SOAKWORLD) -skip '$(WORLD_LARGE)|$(WORLD_KILLS)|$(WORLD_MOVES)|$(WORLD_BROWSER)|$(WORLD_UPGRADES)|$(WORLD_CLIENTS)' \
		-parallel 4 $(ARGS)
soak-reads:
	$(SOAK) -run TestReads ./cmd/consort/scripttest -soak -reads-seed $(SEED) -reads-projects 10 $(ARGS)
soak-habits:
	$(SOAK) -run 'TestHabits|TestSlurmKeepsQueue|TestLargeArray' ./cmd/consort/scripttest -soak $(ARGS)
soak-scripts:
	$(SOAK) -skip 'TestReads|TestHabits|TestSlurmKeepsQueue|TestLargeArray|TestMemoryOfProvenance|TestCompiledPackages' \
		./cmd/consort/scripttest -soak -parallel 4 $(ARGS)

# Neither Debian nor conda-forge has this S3 server.
$(TOOLS)/versitygw:
	GOBIN="$(CURDIR)/$(TOOLS)" go install github.com/versity/versitygw/cmd/versitygw@v1.8.0
