package slurm

import (
	"context"
	"strconv"
	"strings"
	"time"

	"consort/shared/siteapi"
)

// Measure implements batch.Measurer. It adds up the running steps, each with its average number of busy cores.
func (s *System) Measure(ctx context.Context, id string) *siteapi.CurrentUse {
	if id == "" || s.settings.Cluster != "" { // sstat knows only its own cluster
		return nil
	}
	job, err := s.query(ctx, "squeue", "--noheader", "--jobs="+id, "--Format=JobID:30,tres-alloc:500")
	fields := strings.Fields(job)
	if err != nil || len(fields) < 2 {
		return nil
	}
	use := s.measureSteps(ctx, id, fields[0]) // sstat needs the own number of an array's member
	if use != nil {
		reserved := parseFields(strings.Split(fields[1], ","))
		use.Cores, _ = strconv.Atoi(reserved["cpu"]) // 0 means unknown
		use.ReservedBytes = parseSize(reserved["mem"])
	}
	return use
}

func (s *System) measureSteps(ctx context.Context, id, number string) *siteapi.CurrentUse {
	used, err := s.query(ctx, "sstat", "--allsteps", "--noheader", "--parsable2", "--jobs="+number,
		"--format=JobID,TRESUsageInTot,MaxRSS")
	if err != nil {
		return nil
	}
	times, err := s.query(ctx, "squeue", "--steps", "--noheader", "--jobs="+id, "--format=%i|%M")
	if err != nil {
		return nil
	}
	return parseUse(used, times)
}

// parseUse reads lines such as "17.batch|cpu=00:01:02,mem=3204K|3300K" and "17.batch|1:05".
func parseUse(used, times string) *siteapi.CurrentUse {
	elapsed := map[string]time.Duration{}
	for line := range strings.Lines(times) {
		id, text, _ := strings.Cut(strings.TrimSpace(line), "|")
		_, step, _ := strings.Cut(id, ".")
		elapsed[step], _ = parseDuration(text)
	}

	use := &siteapi.CurrentUse{FromSlurm: true}
	for line := range strings.Lines(used) {
		fields := strings.Split(strings.TrimSpace(line), "|")
		_, step, _ := strings.Cut(fields[0], ".")
		if len(fields) != 3 || step == "extern" { // its CPU time can be an overflow
			continue
		}
		total := parseFields(strings.Split(fields[1], ","))
		use.MemoryBytes += parseSize(total["mem"])
		use.PeakMemoryBytes = max(use.PeakMemoryBytes, use.MemoryBytes, parseSize(fields[2]))
		if cpu, ok := parseDuration(total["cpu"]); ok && elapsed[step] > 0 {
			use.BusyCores += cpu.Seconds() / elapsed[step].Seconds()
		}
	}
	if use.MemoryBytes == 0 { // this Slurm gathers nothing
		return nil
	}
	return use
}
