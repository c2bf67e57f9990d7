package slurm

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// layout is how a cluster is configured. It is not changed after it was read.
type layout struct {
	configuration
	partitions []partition // the default one first
	unread     error       // why the configuration is missing or incomplete; nil: it is complete
}

// configuration is what scontrol shows. The zero value stands for the most common kind of cluster.
type configuration struct {
	global     record
	partitions map[string]record // by name
	qos        map[string]record // of the partitions, by name
	nodes      []record

	signalsChildren bool // SignalChildrenProcesses in cgroup.conf, which scontrol does not show
}

// record has the values that scontrol shows of one thing.
type record map[string]string

// number returns a value that is a number. It is 0 for one that is missing or UNLIMITED.
func (r record) number(key string) int {
	n, _ := strconv.ParseUint(r[key], 10, 31)
	return int(n)
}

// resources returns a value of the form "cpu=4,mem=1024" as a record.
func (r record) resources(key string) record { return parseFields(strings.Split(r[key], ",")) }

// layout returns the layout that was read last. It asks Slurm only if there is none yet.
func (s *System) layout(ctx context.Context) (*layout, error) {
	if l := s.last.Load(); l != nil {
		return l, nil
	}
	return s.replace(ctx, nil)
}

// replace reads the layout, unless another call has replaced old already. Calls at the same time share the queries.
func (s *System) replace(ctx context.Context, old *layout) (*layout, error) {
	answer := s.reading.DoChan("", func() (any, error) {
		if l := s.last.Load(); l != old {
			return l, nil
		}
		l, err := s.readLayout(ctx)
		if err == nil {
			s.last.Store(l)
		}
		return l, err
	})
	select {
	case a := <-answer:
		return a.Val.(*layout), a.Err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", batch.ErrUnavailable, ctx.Err())
	}
}

// readLayout needs sinfo. Some sites do not let their users run scontrol; jobs are then submitted in the common form.
func (s *System) readLayout(ctx context.Context) (*layout, error) {
	out, err := s.query(ctx, "sinfo", "--noheader", "--exact", "--format="+partitionFormat)
	if err != nil {
		return nil, err
	}
	l := &layout{}
	if l.partitions, err = parsePartitions(out); err != nil {
		return nil, err
	}

	l.configuration, l.unread = s.readConfiguration(ctx)
	if last := s.last.Load(); l.unread != nil && last != nil {
		l.configuration = last.configuration
	} else if l.unread != nil && (ctx.Err() != nil || noAnswer.MatchString(l.unread.Error())) {
		return nil, l.unread
	}
	l.complete(s.settings)
	return l, nil
}

// readConfiguration returns what it has read, also after an error.
func (s *System) readConfiguration(ctx context.Context) (c configuration, err error) {
	out, err := s.query(ctx, "scontrol", "show", "config")
	if err != nil {
		return c, err
	}
	if c.global = parseConfig(out); c.global["SelectType"] == "" {
		return c, unreadable("scontrol show config", out)
	}

	c.signalsChildren = signalsChildren(c.global["SLURM_CONF"])

	partitions, err := s.show(ctx, "PartitionName", "partition")
	if err != nil {
		return c, err
	}
	c.partitions = byName(partitions, "PartitionName")
	if c.nodes, err = s.show(ctx, "NodeName", "node"); err != nil {
		return c, err
	}

	var names []string
	for _, p := range partitions {
		if name := p["QoS"]; name != "" && name != "N/A" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		qos, _ := s.show(ctx, "QOS", "assoc_mgr", "flags=qos", "qos="+strings.Join(names, ",")) // often private
		c.qos = byName(qos, "QOS")
	}
	return c, nil
}

// show returns the records of scontrol that begin with the key first. There is at least one.
func (s *System) show(ctx context.Context, first string, what ...string) ([]record, error) {
	out, err := s.query(ctx, "scontrol", append([]string{"--oneliner", "show"}, what...)...)
	if err != nil {
		return nil, err
	}
	var list []record
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, first+"=") {
			list = append(list, parseFields(strings.Fields(line)))
		}
	}
	if len(list) == 0 {
		return nil, unreadable("scontrol show "+what[0], out)
	}
	return list, nil
}

// parseFields reads fields of the form KEY=VALUE. The first of two equal keys counts: the second can be in a comment.
func parseFields(fields []string) record {
	r := record{}
	for _, field := range fields {
		if key, value, found := strings.Cut(field, "="); found && r[key] == "" {
			r[key] = value
		}
	}
	return r
}

var configLine = lazyregexp.New(`(?m)^(\w+) *= (.*)$`)

func parseConfig(out string) record {
	r := record{}
	for _, m := range configLine.FindAllStringSubmatch(out, -1) {
		r[m[1]] = strings.TrimSpace(m[2])
	}
	return r
}

// byName indexes records by a value, without the id that can follow a name, as in "normal(1)".
func byName(list []record, key string) map[string]record {
	found := map[string]record{}
	for _, r := range list {
		name, _, _ := strings.Cut(r[key], "(")
		found[name] = r
	}
	return found
}

// selectsWholeNodes reports whether each job gets its nodes for itself.
func (c configuration) selectsWholeNodes() bool { return c.global["SelectType"] == "select/linear" }

// hasGPUsPerTask reports whether Slurm accepts the options that begin with --gpus.
func (c configuration) hasGPUsPerTask() bool {
	return !c.selectsWholeNodes() && c.global["SelectType"] != "select/cons_res"
}

// schedulesMemory reports whether Slurm counts the memory that jobs have reserved.
func (c configuration) schedulesMemory() bool {
	return strings.Contains(strings.ToUpper(c.global["SelectTypeParameters"]), "MEMORY")
}

// memoryRule returns the values PREFIXPerCPU and PREFIXPerNode of a partition, in MiB. At most one of them is set.
func (c configuration) memoryRule(partition, prefix string) (perCPU, perNode int) {
	for _, r := range []record{c.partitions[partition], c.global} {
		if perCPU, perNode = r.number(prefix+"PerCPU"), r.number(prefix+"PerNode"); perCPU > 0 || perNode > 0 {
			break
		}
	}
	return perCPU, perNode
}

// selected returns the partitions of a list of names. An empty list selects the default one.
func (l *layout) selected(names string) []partition {
	if names == "" {
		return l.partitions[:1]
	}
	return slices.DeleteFunc(slices.Clone(l.partitions), func(p partition) bool {
		return !slices.Contains(strings.Split(names, ","), p.Name)
	})
}
