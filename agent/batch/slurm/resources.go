package slurm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// The ways to ask Slurm for memory, cores and GPUs.
const (
	memoryPerNode = "--mem"
	memoryPerCPU  = "--mem-per-cpu"
	memoryPerGPU  = "--mem-per-gpu"
	noMemory      = "none"

	cpusPerTask   = "--cpus-per-task"
	cpusPerNode   = "--mincpus"
	physicalCores = "--threads-per-core"

	gpusPerTask = "--gpus-per-task"
	gpusAsGRES  = "--gres"
	gpusPerNode = "--gpus-per-node"
)

var (
	memoryOptions = []string{memoryPerNode, memoryPerCPU, memoryPerGPU, noMemory}
	coresOptions  = []string{cpusPerTask, cpusPerNode, physicalCores}
	gpusOptions   = []string{gpusPerTask, gpusAsGRES, gpusPerNode}

	// --gpus-per-task has no form with a type: in Slurm 22.05, srun then gives the tasks no GPU.
	gpusOptionPattern = lazyregexp.New(`^(--gpus-per-task|--gres(=gpu:[\w.+-]+)?|--gpus-per-node(=[\w.+-]+)?)$`)
)

func typedGPUsOptions(gpuType string) []string {
	return []string{gpusAsGRES + "=gpu:" + gpuType, gpusPerNode + "=" + gpuType}
}

func splitGPUsOption(setting string) (option, gpuType string) {
	option, gpuType, _ = strings.Cut(setting, "=")
	return option, strings.TrimPrefix(gpuType, "gpu:")
}

// request is the resources of a job in the words of sbatch.
type request struct {
	options   []string
	variables []string // for srun; the job inherits them from sbatch
}

func (q *request) add(format string, args ...any) {
	q.options = append(q.options, fmt.Sprintf(format, args...))
}

// shape is a job in the numbers from which its options are computed.
type shape struct {
	nodes, tasks int
	fewest, most int // tasks on one node
	cores, gpus  int // of a task
	memory       int // of a node, in MiB
}

func shapeOf(r siteapi.Resources) shape {
	j := shape{
		nodes: max(1, r.Nodes), tasks: r.TotalTasks(), cores: max(1, r.Cores), gpus: r.GPUs,
		memory: int((r.MemoryBytes + 1<<20 - 1) >> 20),
	}
	j.fewest, j.most = j.tasks/j.nodes, j.tasks/j.nodes
	if j.tasks%j.nodes != 0 { // Slurm then fills one node after the other
		j.fewest, j.most = 1, j.tasks-j.nodes+1
	}
	return j
}

// request spells the resources of a job as the site needs. The job gets at least what it asks for.
func (l *layout) request(spec batch.Spec, s Settings) (q request) {
	if spec.Placement.AsWritten {
		return q
	}
	j, partitions := shapeOf(spec.Resources), l.selected(spec.Placement.Partition)
	memory := memoryOption(j, partitions, s)
	j.cores = coresForMemory(j, partitions, s, memory)

	q.add("--nodes=%d", j.nodes)
	q.add("--ntasks=%d", j.tasks)
	if j.fewest == j.most {
		q.add("--ntasks-per-node=%d", j.most)
	}
	q.addCores(j, s.CoresOption)
	q.addMemory(j, memory)
	if j.gpus > 0 {
		l.addGPUs(&q, j, s.GPUsOption, spec.Placement.Options)
	}
	return q
}

func memoryOption(j shape, partitions []partition, s Settings) string {
	isUnknown := len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p partition) bool { return p.hasMemory })
	switch {
	case j.memory == 0, isUnknown && s.MemoryOption == "":
		return noMemory
	case s.MemoryOption == memoryPerGPU && j.gpus == 0:
		return memoryPerCPU
	}
	return cmp.Or(s.MemoryOption, memoryPerNode)
}

// coresForMemory returns the cores of a task: more than it needs, where memory comes only with cores. Slurm would add
// them itself, but srun would then give the tasks the memory of too few.
func coresForMemory(j shape, partitions []partition, s Settings, memory string) int {
	var perCore, threads int
	for _, p := range partitions {
		perCore, threads = lowest(perCore, p.memoryPerCore), lowest(threads, p.threads)
	}

	cores, tasks := j.cores, j.fewest
	if memory == memoryPerNode {
		tasks = j.tasks / j.nodes // Slurm corrects a node that gets fewer
	}
	if perCore > 0 {
		cores = max(cores, divideUp(j.memory, tasks*perCore))
	}
	// The job gets the other hardware threads of its last core anyway, and Slurm would reserve memory for them too.
	if memory == memoryPerCPU && j.most == 1 && threads > 1 && s.CoresOption != physicalCores {
		cores = divideUp(cores, threads) * threads
	}
	return cores
}

func (q *request) addCores(j shape, option string) {
	if option == cpusPerNode {
		q.add("%s=%d", cpusPerNode, j.most*j.cores)
	} else {
		q.add("%s=%d", cpusPerTask, j.cores)
	}
	if option == physicalCores {
		q.add("%s=1", physicalCores)
	}
	// srun does not use the cores per task of the job.
	q.variables = append(q.variables, fmt.Sprint("SRUN_CPUS_PER_TASK=", j.cores))
}

func (q *request) addMemory(j shape, option string) {
	shares := map[string]int{memoryPerNode: 1, memoryPerCPU: j.fewest * j.cores, memoryPerGPU: j.fewest * j.gpus}
	if option != noMemory {
		q.add("%s=%dM", option, divideUp(j.memory, shares[option]))
	}
}

// addGPUs adds the GPUs of a job. policy has the further options of sbatch.
func (l *layout) addGPUs(q *request, j shape, setting string, policy []string) {
	option, gpuType := splitGPUsOption(setting)
	count := strings.TrimPrefix(fmt.Sprint(gpuType, ":", j.most*j.gpus), ":")
	switch {
	case option == gpusPerTask, option == "" && l.hasGPUsPerTask():
		q.add("%s=%d", gpusPerTask, j.gpus)
	case option == gpusPerNode:
		q.add("%s=%s", gpusPerNode, count)
	default:
		q.add("%s=%s", gpusAsGRES, strings.Join(append(otherGRES(policy), "gpu:"+count), ","))
	}

	// With select/linear, Slurm 22.05 and 24.11 choose nodes that have the GPUs, but record none for the job. srun would
	// ask for them and fail. The tasks see all GPUs of their nodes.
	if l.selectsWholeNodes() {
		q.variables = append(q.variables, "SLURM_STEP_GRES=none")
	}
}

// otherGRES returns the generic resources other than GPUs in a list of options. Only the last --gres counts.
func otherGRES(options []string) (list []string) {
	for _, o := range options {
		if value, found := strings.CutPrefix(o, gpusAsGRES+"="); found {
			list = strings.Split(value, ",")
		}
	}
	return slices.DeleteFunc(list, func(item string) bool { return strings.HasPrefix(item+":", "gpu:") })
}

func divideUp(n, by int) int { return (n + by - 1) / by }
