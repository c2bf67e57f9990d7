# "make soak": the long tests in full. The Makefile includes this file.

# From this number, the tests with faults make their random choices.
SEED     ?= $(shell date +%s)
# How long clusters are tested under faults.
SOAKTIME ?= 30m

# Each part is a target, so that "make -k soak" continues after a failure, and one part can be repeated.
SOAKS := $(addprefix soak-,cluster model kills race race-programs mass release recipes oar lanes warnings faults)
SOAKS += $(addprefix soak-,history memory ways moves nfs reads habits sites)
SOAK      = CONSORT_SLOW=1 CGO_ENABLED=0 $(TESTRUN) go test -count 1 -trimpath -vet off -v -timeout 3h
SOAKWORLD = $(SOAK) ./cmd/consort/worldtest -soak -seed $(SEED)
.PHONY: soak $(SOAKS)
$(SOAKS): $(TESTRUN)

soak: $(SOAKS) ## the long tests in full: random histories, kills at every step, power cuts, faulty sites; hours

soak-cluster: ## clusters under faults for SOAKTIME, then 20 kills of the leader and an upgrade; needs root
	CONSORT_REQUIRE_ALL=1 $(SOAK) -timeout 0 ./cmd/consort/clustertest -soak -duration $(SOAKTIME) -seed $(SEED)
soak-model:
	$(SOAK) -v=false -run TestModel ./coordinator/state -rapid.checks=300
	$(SOAK) -v=false -run TestNoContentIsLost ./cmd/consort/cli/ownscript -seed $(SEED) -histories 3000
soak-kills:
	$(SOAK) -v=false -count 3 -run 'Kill|PowerCut|TestDay' ./cmd/consort/worldtest ./agent/batch ./coordinator
soak-race: $(TOOLS)/gotestsum
	$(TESTRUN) scripts/test-slow system-with-race ./... -vet off -timeout 3h
soak-race-programs: $(TOOLS)/gotestsum
	$(TESTRUN) scripts/test-slow race ./cmd/consort/worldtest -vet off -timeout 3h -soak \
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
soak-moves:
	$(SOAKWORLD) -run 'TestMoves|TestStartDuringMove'
soak-nfs:
	$(SOAKWORLD) -run NFS
soak-reads:
	$(SOAK) -run TestReads ./cmd/consort/scripttest -reads-seed $(SEED) -reads-projects 10
soak-habits:
	$(SOAK) -run TestHabits ./cmd/consort/scripttest -soak
soak-sites:
	$(SOAKWORLD) -run 'TestSlurms|TestCutUpload|TestRebound'
