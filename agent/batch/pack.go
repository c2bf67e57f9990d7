package batch

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/failpoint"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Packing lets attempts share batch jobs. A runner is a batch job that runs one wrapper after the other. A pack is all
// runners for one kind of job. Packs that differ only in the run limit are a family, and share their tickets.
//
//	packs/FAMILY/NUMBER,LIMIT,JOB.EPOCH,FOLDER…  ticket of an attempt that waits; the runner that removes it runs it
//	packs/FAMILY/.JOB.EPOCH+NUMBER,…             a ticket for the runner of that attempt; see successors.go
//	packs/FAMILY/0,avoid,NODE                    runners on this node take no tickets
//	packs/FAMILY-LIMIT/wrapper                   script of the runners, which all have the name of this folder
//	packs/FAMILY-LIMIT/ID.run                    a runner has started. A folder: the agent has dismissed the runner
//	packs/FAMILY-LIMIT/ID.end                    it has ended
//	packs/FAMILY-LIMIT/yield                     another owner waits
//
// The submit of a packed job lasts until its wrapper has started. So a ticket is like a submit without an answer: it
// may be lost or written again, and the file started lets the code start only once. From then on, the job is followed
// by the id in that file, like any other.
const (
	packsFolder = "packs"
	yieldFile   = "yield"
	runSuffix   = ".run"
	endSuffix   = ".end"

	// In the folder of an attempt:
	packedFile = "packed" // name, index and id of its runner
	abortFile  = "abort"  // the runner must end this attempt
	leftFile   = "left"   // the wrapper has ended, and not by the batch system
)

const (
	// packWindow is for how long after its start a runner takes attempts. Its wall time is longer by that much.
	packWindow = 10 * time.Minute
	// minPackWindow is the shortest window that is worth a runner.
	minPackWindow = 30 * time.Second
	// packLinger is how long a runner without work waits for a ticket.
	packLinger = 5 * time.Second
	// runnerVersion is raised when a submit must not use the script that an older agent has left in the folder of a pack.
	runnerVersion = 2
)

// packTurn is for how long a runner takes attempts while another owner waits. Tests shorten it.
var packTurn = failpoint.Shorten(time.Minute)

// The names of runners begin with one of these.
const (
	oneLanePrefix = "consort-pack-"
	lanesPrefix   = "consort-node-"
)

var (
	packPattern   = lazyregexp.New(`^consort-(pack|node)-[0-9a-f]{24}-[0-9]{1,10}$`)
	familyPattern = lazyregexp.New(`^consort-(pack|node)-[0-9a-f]{24}$`)
	ticketPattern = lazyregexp.New(`^[0-9]{19},([0-9]{1,10}),([A-Za-z0-9-]+\.[0-9]+)(,[A-Za-z0-9_-]+)+$`)
)

func isPackName(name string) bool { return packPattern.MatchString(name) }

func hasLanes(name string) bool { return strings.HasPrefix(name, lanesPrefix) }

func familyOf(name string) string { return name[:strings.LastIndexByte(name, '-')] }

// packPlan describes the runners of a pack.
type packPlan struct {
	runner Spec              // to submit
	each   siteapi.Resources // of an attempt
	lanes  int               // attempts side by side
	window time.Duration
	fit    int // runners that the partition has room for, if nobody else uses it
}

// planPack returns the runners for a job, or nil if it cannot share a batch job.
func (t *Tracker) planPack(spec Spec) *packPlan {
	part := t.Capacity().Partition(spec.Placement.Partition)
	if spec.OwnBatchJob || spec.HasCheckpoint || spec.Resources.TotalTasks() > 1 || part.Unavailable != "" {
		return nil
	}

	p := &packPlan{runner: spec, each: spec.Resources, lanes: 1, window: packWindow}
	r := &p.runner
	r.RunLimit, r.WallTime = time.Duration(wholeSeconds(spec.RunLimit))*time.Second, 0
	if r.RunLimit > 0 {
		r.WallTime = siteapi.Lower(r.RunLimit+savingTime+packWindow, part.LongestWall)
		r.MinWallTime = min(r.RunLimit+savingTime, r.WallTime) // as for a batch job of its own
		p.window = (r.WallTime - r.RunLimit) * 2 / 3           // the rest is for saving the outputs
	}
	if p.window < minPackWindow || r.RunLimit == 0 && part.LongestWall > 0 {
		t.tooLongToPack.Do(func() {
			t.cfg.Logger.Info("jobs whose time limit equals the partition's maximum cannot share a batch job",
				"partition", part.Name, "limit", part.LongestWall)
		})
		return nil
	}

	prefix := oneLanePrefix
	if !spec.NoLane && t.givesWholeNodes(part, spec.Placement) {
		p.lanes = part.lanes(spec.Resources)
	}
	if p.lanes > 1 {
		prefix = lanesPrefix
		r.Resources.Cores, r.Resources.GPUs = p.lanes*max(1, p.each.Cores), p.lanes*p.each.GPUs
		r.Resources.MemoryBytes *= int64(p.lanes)
	}

	p.fit = part.Cores / max(1, r.Resources.Cores)
	if r.Resources.GPUs > 0 {
		p.fit = min(p.fit, part.GPUs/r.Resources.GPUs)
	}
	if r.Resources.MemoryBytes > 0 && part.MemoryBytes > 0 {
		p.fit = min(p.fit, int(part.MemoryBytes/r.Resources.MemoryBytes))
	}

	// The name covers all that the script depends on, so the script of a waiting runner never changes.
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %q %v %d %v %v%s", runnerVersion, t.cfg.Work, spec.Owner,
		spec.Placement.Key(), spec.Resources, p.lanes, part.LongestWall, r.RunLimit == 0, spec.Sandbox))
	r.Name = fmt.Sprintf("%s%x-%d", prefix, sum[:12], wholeSeconds(r.RunLimit))
	r.Dir = filepath.Join(t.cfg.Work, packsFolder, r.Name)
	r.WorkDir, r.TmpDir, r.ReadOnlyDir, r.Wrapper = r.Dir, "", "", filepath.Join(r.Dir, WrapperFile)
	return p
}

// givesWholeNodes reports whether each batch job of a placement gets its nodes for itself.
func (t *Tracker) givesWholeNodes(part Partition, where Placement) bool {
	return t.cfg.WholeNodes || part.WholeNodes || slices.Contains(where.Options, "--exclusive")
}

func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// lanes returns how many jobs fit side by side into each node that is large enough for one.
func (p Partition) lanes(r siteapi.Resources) (lanes int) {
	kinds := p.Kinds
	if len(kinds) == 0 {
		kinds = []siteapi.NodeKind{{Cores: p.NodeCores, GPUs: p.NodeGPUs, MemoryBytes: p.NodeMemory}}
	}
	for _, k := range kinds {
		n := siteapi.Lower(k.Cores, p.Limits.Cores) / max(1, r.Cores)
		if r.GPUs > 0 {
			n = min(n, min(k.GPUs, siteapi.Lower(k.GPUs, p.Limits.GPUs))/r.GPUs)
		}
		if memory := siteapi.Lower(k.MemoryBytes, p.Limits.MemoryBytes); memory > 0 && r.MemoryBytes > 0 {
			n = min(n, int(memory/r.MemoryBytes))
		}
		lanes = siteapi.Lower(lanes, n)
	}
	return max(1, lanes)
}

//go:embed runner.sh
var runnerText string

//go:embed lane.sh
var laneText string

//go:embed step.sh
var stepText string

// script returns the script of the runners. indexVariable is empty if the batch system has no arrays.
func (p *packPlan) script(work, indexVariable string) []byte {
	index := "0"
	if indexVariable != "" {
		index = "${" + indexVariable + ":-0}"
	}

	r := p.runner
	starters := ""
	if r.Sandbox == Inside {
		starters = filepath.Join(work, startersFolder)
	}
	return []byte(strings.NewReplacer(
		"@STARTERS@", quote(starters),
		"@WORK@", quote(work), "@NAME@", quote(r.Name), "@PACK@", quote(r.Dir), "@INDEX@", index,
		"@TICKETS@", quote(filepath.Join(work, packsFolder, familyOf(r.Name))),
		"@LANES@", fmt.Sprint(p.lanes), "@CORES@", fmt.Sprint(max(1, p.each.Cores)), "@GPUS@", fmt.Sprint(p.each.GPUs),
		"@MEMORY@", fmt.Sprint(p.each.MemoryBytes), "@LIMIT@", ticks(r.RunLimit), "@WINDOW@", ticks(p.window),
		"@WALL@", ticks(r.WallTime), "@LEAST@", ticks(r.MinWallTime),
		"@TURN@", ticks(packTurn), "@LINGER@", ticks(packLinger), "@GRACE@", ticks(killGrace),
		"@ID@", idText, "@LEFTOVERS@", leftoversScript(), "@LANE@", strings.Replace(laneText, "@SIGNALS@", signalsText, 1),
		"@STEP@", stepText,
	).Replace(runnerText))
}
