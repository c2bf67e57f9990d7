package outlook

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"consort/shared/siteapi"
)

// room is the free parts of some nodes.
type room []siteapi.NodeKind

// roomOf returns the room that a job occupies.
func roomOf(d siteapi.Demand) siteapi.NodeKind {
	return siteapi.NodeKind{Count: max(1, d.Nodes), Cores: max(1, d.NodeCores), GPUs: d.NodeGPUs, MemoryBytes: d.NodeMemory}
}

// holds reports whether a node is large enough for one node's part of a job.
func holds(node, part siteapi.NodeKind) bool {
	hasMemory := node.MemoryBytes == 0 || node.MemoryBytes >= part.MemoryBytes
	return hasMemory && node.Cores >= part.Cores && node.GPUs >= part.GPUs
}

// Rest returns what is free on a node of which a part is used. Its Count is 0 if no job could use the rest.
func Rest(node, used siteapi.NodeKind) siteapi.NodeKind {
	if used.Cores >= node.Cores || node.MemoryBytes > 0 && used.MemoryBytes >= node.MemoryBytes {
		return siteapi.NodeKind{}
	}
	return siteapi.NodeKind{
		Count:       1,
		Cores:       node.Cores - used.Cores,
		GPUs:        max(0, node.GPUs-used.GPUs),
		MemoryBytes: max(0, node.MemoryBytes-used.MemoryBytes),
	}
}

func bySize(a, b siteapi.NodeKind) int {
	return cmp.Or(cmp.Compare(a.GPUs, b.GPUs), cmp.Compare(a.Cores, b.Cores), cmp.Compare(a.MemoryBytes, b.MemoryBytes))
}

func (r room) fits(d siteapi.Demand) bool { return d.CountIn(r) > 0 }

func (r room) cores() (sum int) {
	for _, k := range r {
		sum += k.Count * k.Cores
	}
	return sum
}

// add adds nodes. A sorted room stays sorted.
func (r *room) add(k siteapi.NodeKind) {
	if k.Count <= 0 || k.Cores <= 0 {
		return
	}
	if i, found := slices.BinarySearchFunc(*r, k, bySize); found {
		(*r)[i].Count += k.Count
	} else {
		*r = slices.Insert(*r, i, k)
	}
}

// take removes the room of a job from the first nodes that are large enough. It reports whether the job fits.
func (r *room) take(d siteapi.Demand, takesWholeNodes bool) bool {
	if !r.fits(d) {
		return false
	}

	need := roomOf(d)
	var rests []siteapi.NodeKind
	for i, node := range *r {
		if need.Count == 0 || !holds(node, need) {
			continue
		}
		n := min(node.Count, need.Count)
		(*r)[i].Count -= n
		need.Count -= n

		if !takesWholeNodes {
			rest := Rest(node, need)
			rest.Count *= n
			rests = append(rests, rest)
		}
	}

	*r = slices.DeleteFunc(*r, func(k siteapi.NodeKind) bool { return k.Count == 0 })
	for _, rest := range rests {
		r.add(rest)
	}
	return true
}

// Merge sorts nodes by size into at most siteapi.MaxKinds kinds. If there are more, the most similar kinds are replaced
// by what both have. So the result never promises room that does not exist.
func Merge(nodes []siteapi.NodeKind) []siteapi.NodeKind {
	var r room
	for _, k := range nodes {
		r.add(k)
	}

	if len(r) > 4*siteapi.MaxKinds { // comparing all pairs would take too long
		r = r.rounded()
	}
	for len(r) > siteapi.MaxKinds {
		i, j := r.mostSimilar()
		both := common(r[i], r[j])
		r = slices.Delete(r, j, j+1)
		r = slices.Delete(r, i, i+1)
		r.add(both)
	}
	return r
}

// rounded joins the kinds whose cores and memory lie between the same powers of two.
func (r room) rounded() (joined room) {
	groups := map[[3]int]siteapi.NodeKind{}
	for _, k := range r {
		key := [3]int{k.GPUs, bits.Len(uint(k.Cores)), bits.Len64(uint64(k.MemoryBytes))}
		if group, found := groups[key]; found {
			k = common(group, k)
		}
		groups[key] = k
	}
	for _, k := range groups {
		joined.add(k)
	}
	return joined
}

// mostSimilar returns the indexes of the two kinds that lose least if they are joined, the lower index first.
func (r room) mostSimilar() (first, second int) {
	least := math.Inf(1)
	for j := range r {
		for i := range j {
			both := common(r[i], r[j])
			if lost := loss(r[i], both) + loss(r[j], both); lost < least {
				least = lost
				first, second = i, j
			}
		}
	}
	return first, second
}

func common(a, b siteapi.NodeKind) siteapi.NodeKind {
	return siteapi.NodeKind{
		Count:       a.Count + b.Count,
		Cores:       min(a.Cores, b.Cores),
		GPUs:        min(a.GPUs, b.GPUs),
		MemoryBytes: siteapi.Lower(a.MemoryBytes, b.MemoryBytes),
	}
}

// loss measures how much room is hidden if nodes are reported as smaller ones.
func loss(real, reported siteapi.NodeKind) float64 {
	const gpuWeight = 100 // free GPUs are rare
	share := func(has, shown int64) float64 { return math.Max(0, float64(has-shown)) / float64(max(1, has)) }
	lost := share(int64(real.Cores), int64(reported.Cores))
	lost += gpuWeight * share(int64(real.GPUs), int64(reported.GPUs))
	lost += share(real.MemoryBytes, reported.MemoryBytes)
	return lost * float64(real.Cores)
}
