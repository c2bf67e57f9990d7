package picture

import (
	"cmp"
	"math"
	"slices"
)

// A long chain of jobs would make a very long picture. Its layers are divided into bands, as a text into lines. The
// edges from one band to the next go back through the space between them, in parallel lanes.

const (
	maxAspect   = 4.5 // ratio of length to breadth above which the layout is divided
	bandsAspect = 1.7 // intended ratio
	laneGap     = 5.0
	laneMargin  = 14.0
	laneCurve   = 6.0
)

// lane is the way of arcs from the end of a band to a vertex at the beginning of the next one.
type lane struct {
	right, gutter, left float64 // coordinates u, v, u of its three parts
}

type laneKey struct {
	to      *vertex
	kind    int
	flipped bool
}

// foldIntoBands divides the layers into bands if the layout is too long.
func (l *layout) foldIntoBands() {
	l.lanes = map[laneKey]lane{}
	along, across := l.extent()
	if along < maxAspect*across || along < 1500 {
		return
	}

	bands := int(math.Round(math.Sqrt(along / (bandsAspect * (across + 60)))))
	cuts := l.chooseBandStarts(bands, along)
	if len(cuts) == 0 {
		return
	}

	entering := map[int][]laneKey{}
	left := 0.0
	for _, c := range cuts {
		entering[c] = l.findEntering(c)
		left = max(left, laneMargin+float64(len(entering[c]))*laneGap)
	}

	first, top := 0, 0.0
	for _, end := range append(cuts, len(l.layers)) {
		bottom := l.moveBand(l.layers[first:end], left, top)
		if end == len(l.layers) {
			break
		}
		top = l.addLanes(entering[end], l.layers[end-1], left, bottom)
		first = end
	}
}

// chooseBandStarts returns the layers that begin a band. The bands are about equally long, and few arcs lead from one
// to the next.
func (l *layout) chooseBandStarts(bands int, along float64) []int {
	var cuts []int
	reach := along / float64(bands) * 0.2
	from := 1
	for b := 1; b < bands; b++ {
		target := along * float64(b) / float64(bands)
		best, cost := -1, math.Inf(1)
		for i := from; i < len(l.layers); i++ {
			u := l.layers[i][0].u
			if math.Abs(u-target) > reach {
				continue
			}
			if c := l.countPassing(i) + 4*math.Abs(u-target)/reach; c < cost {
				best, cost = i, c
			}
		}
		if best > 0 {
			cuts = append(cuts, best)
			from = best + 1
		}
	}
	return cuts
}

// countPassing counts the vertices of a layer that arcs from the previous layer reach.
func (l *layout) countPassing(layer int) float64 {
	n := 0.0
	for _, v := range l.layers[layer] {
		if len(v.up) > 0 {
			n++
		}
	}
	return n
}

// findEntering lists the tracks that reach a layer from the previous one, from the end of the layer to its beginning.
func (l *layout) findEntering(layer int) []laneKey {
	var keys []laneKey
	known := map[laneKey]bool{}
	for _, a := range l.arcs {
		i := layer - a.chain[0].layer
		if i < 1 || i >= len(a.chain) {
			continue
		}
		if k := (laneKey{a.chain[i], a.kind, a.flipped}); !known[k] {
			known[k] = true
			keys = append(keys, k)
		}
	}
	slices.SortStableFunc(keys, func(a, b laneKey) int { return cmp.Compare(b.to.v, a.to.v) })
	return keys
}

// moveBand moves layers to the position (left, top). It returns the v of their lower end.
func (l *layout) moveBand(layers [][]*vertex, left, top float64) float64 {
	shiftU, shiftV := left-(layers[0][0].u-thickness(layers[0])/2), math.Inf(1)
	for _, layer := range layers {
		for _, v := range layer {
			shiftV = min(shiftV, v.v-v.before)
		}
	}
	bottom := top
	for _, layer := range layers {
		for _, v := range layer {
			v.u, v.v = v.u+shiftU, v.v-shiftV+top
			bottom = max(bottom, v.v+v.after)
		}
	}
	return bottom
}

// addLanes adds the lanes from a layer to the next band, and returns the v at which that band begins. The last vertex
// gets the first lane, so that lanes do not cross.
func (l *layout) addLanes(entering []laneKey, layer []*vertex, left, bottom float64) float64 {
	right := layer[0].u + thickness(layer)/2 + laneMargin
	for i, key := range entering {
		k := float64(i)
		l.lanes[key] = lane{
			right + k*laneGap, bottom + laneMargin + k*laneGap, left - laneMargin - float64(len(entering)-1-i)*laneGap,
		}
	}
	return bottom + 2*laneMargin + float64(len(entering))*laneGap
}
