package picture

import (
	"maps"
	"math"
	"slices"
)

// The layout has two coordinates: u leads from layer to layer, from effects to causes, and v leads along a layer.
// component.scenePoint converts them to x and y, depending on the direction of the picture.

// box is the space that a node or label needs: its thickness along u, and its extent before and after its axis along
// v.
type box struct{ thickness, before, after float64 }

// arc is an edge between two boxes. Arcs of the same kind that end in the same box share a part of their way.
type arc struct {
	from, to int // indexes of boxes
	kind     int
	label    box
	flipped  bool      // from and to were exchanged, to break a cycle
	chain    []*vertex // the vertices from one box to the other
}

// vertex is a position in a layer. It belongs to a box, or to an arc that passes the layer, maybe with its label.
type vertex struct {
	boxIndex int  // or -1
	label    *arc // the arc whose label is here
	layer    int
	index    int // in the layer
	box
	u, v     float64
	sortKey  float64      // the layer is sorted by it
	run      *straightRun // of a passing arc
	up, down []*vertex    // neighbours in the previous and the next layer
}

// straightRun is the way of arcs through several layers. It should be straight, so its vertices are drawn towards
// their mean v.
type straightRun struct{ sum, count, mean float64 }

// layout places boxes in layers (Sugiyama, Tagawa and Toda 1981).
type layout struct {
	arcs     []*arc
	boxes    []*vertex
	layers   [][]*vertex
	labelled bool             // every second layer is for labels
	lanes    map[laneKey]lane // arcs from band to band
}

// newLayout computes the layout of boxes and arcs. An arc must connect two different boxes.
func newLayout(boxes []box, arcs []*arc) *layout {
	l := &layout{arcs: arcs}
	for i, b := range boxes {
		l.boxes = append(l.boxes, &vertex{boxIndex: i, box: b})
	}
	for _, a := range arcs {
		l.labelled = l.labelled || a.label.thickness > 0
	}

	l.breakCycles()
	l.assignLayers()
	l.addPassingVertices()
	l.orderLayers()   // so that few arcs cross
	l.placeAcross()   // sets v
	l.placeAlong()    // sets u
	l.foldIntoBands() // if the layout is too long
	return l
}

// breakCycles reverses the arcs that lead back to an unfinished box in a depth-first search.
func (l *layout) breakCycles() {
	out := make([][]*arc, len(l.boxes))
	entered := make([]bool, len(l.boxes))
	for _, a := range l.arcs {
		out[a.from] = append(out[a.from], a)
		entered[a.to] = true
	}
	const (
		open = iota + 1
		done
	)
	state := make([]int, len(l.boxes))
	var visit func(int)
	visit = func(v int) {
		state[v] = open
		for _, a := range out[v] {
			switch state[a.to] {
			case open:
				a.from, a.to, a.flipped = a.to, a.from, true
			case 0:
				visit(a.to)
			}
		}
		state[v] = done
	}
	for _, start := range []bool{false, true} { // begin with boxes that no arc enters
		for v := range l.boxes {
			if entered[v] == start && state[v] == 0 {
				visit(v)
			}
		}
	}
}

// assignLayers puts each box into the first layer after all its effects. Then it shortens arcs, and divides layers
// with too many boxes.
func (l *layout) assignLayers() {
	in, out := make([][]int, len(l.boxes)), make([][]int, len(l.boxes))
	waiting := make([]int, len(l.boxes))
	for _, a := range l.arcs {
		out[a.from] = append(out[a.from], a.to)
		in[a.to] = append(in[a.to], a.from)
		waiting[a.to]++
	}

	var order []int // effects before causes
	for v := range l.boxes {
		if waiting[v] == 0 {
			order = append(order, v)
		}
	}

	rank := make([]int, len(l.boxes))
	for i := 0; i < len(order); i++ {
		v := order[i]
		for _, w := range out[v] {
			rank[w] = max(rank[w], rank[v]+1)
			if waiting[w]--; waiting[w] == 0 {
				order = append(order, w)
			}
		}
	}

	shortenArcs(rank, order, in, out)
	l.splitWideLayers(rank)

	lowest := slices.Min(rank)
	step := 1
	if l.labelled {
		step = 2
	}
	for v, b := range l.boxes {
		b.layer = (rank[v] - lowest) * step
	}
}

// shortenArcs moves each box towards the side where it has more arcs.
func shortenArcs(rank, order []int, in, out [][]int) {
	for range 8 {
		moved := false
		for i := len(order) - 1; i >= 0; i-- {
			v := order[i]
			to := rank[v]
			switch {
			case len(out[v]) > len(in[v]):
				to = rank[out[v][0]] - 1
				for _, w := range out[v] {
					to = min(to, rank[w]-1)
				}
			case len(in[v]) > 0 && len(in[v]) > len(out[v]):
				to = rank[in[v][0]] + 1
				for _, w := range in[v] {
					to = max(to, rank[w]+1)
				}
			}
			moved = moved || to != rank[v]
			rank[v] = to
		}
		if !moved {
			return
		}
	}
}

const (
	maxLayerLength = 900.0 // layers up to this length are not divided
	layerDepth     = 230.0 // approximate distance between layers
	minAspect      = 0.8   // of length to breadth of the picture
)

// splitWideLayers divides layers with many boxes, so that the picture is not a narrow strip. This is always possible,
// because no arc connects two boxes of the same layer.
func (l *layout) splitWideLayers(rank []int) {
	extent := map[int]float64{}
	for v, b := range l.boxes {
		extent[rank[v]] += b.before + b.after + gapNodes
	}
	widest := 0.0
	for _, e := range extent {
		widest = max(widest, e)
	}

	parts := func(r int) int { return int(math.Ceil(extent[r] / widest)) }

	for widest > maxLayerLength {
		layers := 0
		for r := range extent {
			layers += parts(r)
		}
		if float64(layers)*layerDepth >= minAspect*widest {
			break
		}
		widest *= 0.9
	}

	base, at := map[int]int{}, 0
	for _, r := range slices.Sorted(maps.Keys(extent)) {
		base[r] = at
		at += parts(r)
	}

	filled := map[int]float64{}
	for v, b := range l.boxes {
		r := rank[v]
		rank[v] = base[r] + int(filled[r]/extent[r]*float64(parts(r)))
		filled[r] += b.before + b.after + gapNodes
	}
}

// passingBox is the space for an arc that passes a layer.
var passingBox = box{before: 3, after: 3}

// addPassingVertices adds a vertex to every layer that an arc passes. Arcs of one kind to the same box share these
// vertices, except for the one with the label.
func (l *layout) addPassingVertices() {
	depth := 0
	for _, b := range l.boxes {
		depth = max(depth, b.layer)
	}
	l.layers = make([][]*vertex, depth+1)
	for _, b := range l.boxes {
		l.addToLayer(b)
	}

	type trunk struct {
		to, kind, layer int
		flipped         bool
	}

	shared := map[trunk]*vertex{}
	runs := map[trunk]*straightRun{}
	linked := map[[2]*vertex]bool{}

	for _, a := range l.arcs {
		a.chain = []*vertex{l.boxes[a.from]}
		for layer := l.boxes[a.from].layer + 1; layer < l.boxes[a.to].layer; layer++ {
			if l.labelled && len(a.chain) == 1 {
				v := &vertex{boxIndex: -1, label: a, layer: layer, box: a.label}
				l.addToLayer(v)
				a.chain = append(a.chain, v)
				continue
			}
			key := trunk{a.to, a.kind, layer, a.flipped}
			if shared[key] == nil {
				whole := trunk{a.to, a.kind, 0, a.flipped}
				if runs[whole] == nil {
					runs[whole] = &straightRun{}
				}
				shared[key] = &vertex{boxIndex: -1, layer: layer, box: passingBox, run: runs[whole]}
				l.addToLayer(shared[key])
			}
			a.chain = append(a.chain, shared[key])
		}

		a.chain = append(a.chain, l.boxes[a.to])
		for i, w := range a.chain[1:] {
			v := a.chain[i]
			if pair := [2]*vertex{v, w}; !linked[pair] {
				linked[pair] = true
				v.down = append(v.down, w)
				w.up = append(w.up, v)
			}
		}
	}
}

func (l *layout) addToLayer(v *vertex) {
	v.index = len(l.layers[v.layer])
	l.layers[v.layer] = append(l.layers[v.layer], v)
}
