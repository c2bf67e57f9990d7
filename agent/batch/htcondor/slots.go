package htcondor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// slot is a part of a machine. One job can have all of it, but no more.
type slot struct {
	Machine                      string
	TotalSlotCPUs, TotalSlotGPUs float64
	TotalSlotMemory              float64 // MiB
}

func (s slot) isComplete() bool { return s.Machine != "" }

// knownSlot is a slot that has met requirements.
type knownSlot struct {
	slot
	requirements string
}

// slotsAge is how long a slot counts after the collector has listed it. So a job can wait for a machine that restarts.
const slotsAge = time.Hour

// poolName is the name of the only partition.
const poolName = "pool"

const noMachine = "no machine in the HTCondor pool has the same FILESYSTEM_DOMAIN as the agent's machine"

// targetPrefix marks an attribute of the machine in the requirements of a job. condor_status needs none.
var targetPrefix = lazyregexp.New(`(?i)\bTARGET\.`)

// listSlots asks for the slots that share the agent's files and meet requirements.
func listSlots[Slot ad](ctx context.Context, s *System, requirements string) ([]Slot, error) {
	domain, err := s.runner.Query(ctx, "condor_config_val", "FILESYSTEM_DOMAIN")
	if err != nil {
		return nil, err
	}
	constraint := fmt.Sprintf("DynamicSlot =!= true && FileSystemDomain == %q && %s",
		strings.TrimSpace(domain), targetPrefix.ReplaceAllString(requirements, ""))
	out, err := s.runner.Query(ctx, "condor_status", "-constraint", constraint, "-json", "-attributes", attributes[Slot]())
	if err != nil {
		return nil, err
	}
	return parseAds[Slot]("condor_status", out)
}

// slots returns the slots that share the agent's files and meet requirements, whether they are free or not.
func (s *System) slots(ctx context.Context, requirements string) ([]slot, error) {
	slots, err := listSlots[slot](ctx, s, requirements)

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.known, func(_ knownSlot, seen time.Time) bool { return time.Since(seen) > slotsAge })
	for _, listed := range slots {
		s.known[knownSlot{listed, requirements}] = time.Now()
	}
	return slots, err
}

// hadSlot reports whether a slot that fits was listed lately.
func (s *System) hadSlot(requirements string, fits func(slot) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for known, seen := range s.known {
		if known.requirements == requirements && fits(known.slot) && time.Since(seen) < slotsAge {
			return true
		}
	}
	return false
}

// Capacity returns the pool as one partition.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	slots, err := s.slots(ctx, "true")
	if err != nil {
		return batch.Capacity{}, err
	}
	return batch.Capacity{Partitions: []batch.Partition{pool(slots)}}, nil
}

func pool(slots []slot) batch.Partition {
	p := batch.Partition{Name: poolName}
	machines := map[string]bool{}
	for _, s := range slots {
		machines[s.Machine] = true
		p.AddNode(siteapi.NodeKind{ // a job must fit one slot
			Cores: int(s.TotalSlotCPUs), GPUs: int(s.TotalSlotGPUs), MemoryBytes: int64(s.TotalSlotMemory) << 20,
		})
	}
	if p.Nodes = len(machines); p.Nodes == 0 {
		p.Unavailable = noMachine
	}
	return p
}

// checkFit returns an error for a job that no slot could run. HTCondor would accept it, and let it wait for ever.
func (s *System) checkFit(ctx context.Context, spec batch.Spec) error {
	r, wanted := spec.Resources, requirements(spec.Placement)
	fits := func(s slot) bool {
		return int(s.TotalSlotCPUs) >= r.TotalCores() && int(s.TotalSlotGPUs) >= r.TotalGPUs() &&
			int64(s.TotalSlotMemory) >= mebibytes(r.MemoryBytes)
	}

	disk := option(spec.Placement, "request_disk")
	withDisk := wanted + hasDisk(disk)
	if s.hadSlot(withDisk, fits) {
		return nil
	}

	slots, err := s.slots(ctx, wanted)
	large := slots
	if err == nil && disk != "" {
		large, err = s.slots(ctx, withDisk)
	}
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", batch.ErrBusy, err)
	case len(slots) == 0: // not the fault of this job
		return fmt.Errorf("%w: %s and meets the requirements of the policy", batch.ErrBusy, noMachine)
	case !slices.ContainsFunc(slots, fits):
		return fmt.Errorf("%w: no machine has %d cores, %d GPUs and %d MiB of memory for one job",
			batch.ErrRejected, r.TotalCores(), r.TotalGPUs(), mebibytes(r.MemoryBytes))
	case !slices.ContainsFunc(large, fits):
		return fmt.Errorf("%w: none of the machines that are large enough for the job has enough disk space for "+
			"request_disk = %s; lower that option in the site's policy", batch.ErrRejected, disk)
	}
	return nil
}

var sizeWithUnit = lazyregexp.New(`^(?i)([0-9.]+) *([KMGT])B?$`)

// hasDisk returns the term that a slot must meet for a value of request_disk, which is a size or an expression in KiB.
// Every slot meets an expression that depends on the job.
func hasDisk(request string) string {
	if request == "" {
		return ""
	}
	if m := sizeWithUnit.FindStringSubmatch(request); m != nil {
		request = fmt.Sprintf("%s * %d", m[1], int64(1)<<(10*strings.Index("KMGT", strings.ToUpper(m[2]))))
	}
	return fmt.Sprintf(" && (TotalSlotDisk >= (%s)) =!= false", request)
}

func mebibytes(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }

func (s *System) checkPool(ctx context.Context) batch.Finding {
	slots, err := s.slots(ctx, "true")
	if err != nil {
		return batch.Finding{Subject: "HTCondor pool", Problem: err.Error(), Fix: "run condor_status as the agent's user"}
	}
	p := pool(slots)
	f := batch.Finding{Subject: "HTCondor pool", Problem: p.Unavailable}
	f.Detail = fmt.Sprintf("%d machines, %d cores, %d GPUs", p.Nodes, p.Cores, p.GPUs)
	if f.Problem != "" {
		f.Fix = "compare condor_config_val FILESYSTEM_DOMAIN with condor_status -af FileSystemDomain"
	}
	return f
}

// freeSlot is a slot that nobody has claimed. A partitionable slot lists what its dynamic slots have left.
type freeSlot struct {
	Machine    string
	CPUs, GPUs float64
	Memory     float64 // MiB
}

func (s freeSlot) isComplete() bool { return s.Machine != "" }

// Idle implements batch.IdleReader.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	slots, err := listSlots[freeSlot](ctx, s, `State == "Unclaimed" && Memory > 0 && Start =!= false`)
	if err != nil {
		return nil, err
	}

	var parts []siteapi.NodeKind
	for _, free := range slots {
		parts = append(parts, siteapi.NodeKind{
			Count: 1, Cores: int(free.CPUs), GPUs: int(free.GPUs), MemoryBytes: int64(free.Memory) << 20,
		})
	}
	return batch.Idle{poolName: parts}, nil
}
