package shape

import (
	"slices"
	"sort"
	"unique"
)

// MostMemory returns the most memory per node, up to wanted, with which one of the sites accepts the job. It is 0 if
// none accepts it. What keeps a site from starting jobs only for some time, such as a downtime, does not count.
func (n *Needs) MostMemory(sites []Site, wanted int64) int64 {
	sites = slices.Clone(sites)
	for i := range sites {
		poll := *sites[i].Poll
		poll.Drain, poll.Problem, poll.Accepts = false, "", slices.Clone(poll.Accepts)
		for k := range poll.Accepts {
			poll.Accepts[k].Problem = ""
		}
		sites[i].Poll, sites[i].Downtime, sites[i].OverBudget = &poll, nil, nil
	}

	changed, r := *n, n.resources.Value()
	isAccepted := func(bytes int64) bool {
		r.NodeMemory, r.Total.MemoryBytes = bytes, bytes*int64(r.Nodes)
		changed.resources = unique.Make(r)
		return slices.Contains(changed.Refusals(sites), nil)
	}
	if isAccepted(wanted) {
		return wanted
	}
	mebibytes := sort.Search(int(wanted>>20), func(i int) bool { return !isAccepted(int64(i+1) << 20) })
	return int64(mebibytes) << 20
}
