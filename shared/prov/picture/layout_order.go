package picture

import (
	"cmp"
	"slices"
)

// orderLayers sorts the vertices of the layers so that few arcs cross. It keeps the best order that it finds.
func (l *layout) orderLayers() {
	l.setInitialOrder()
	best, rounds := l.countCrossings(), min(24, max(4, 100_000/l.vertexCount()))
	kept := l.copyOrder()
	for i := range rounds {
		l.sortByNeighbours(i%2 == 0, i%4 >= 2)
		if c := l.countCrossings(); c < best {
			best, kept = c, l.copyOrder()
		}
		if best == 0 {
			break
		}
	}
	l.restoreOrder(kept)
	if l.vertexCount() <= 3000 {
		l.swapNeighbours()
	}
}

func (l *layout) vertexCount() int {
	n := 0
	for _, layer := range l.layers {
		n += len(layer)
	}
	return n
}

// setInitialOrder sorts the vertices in the order of a depth-first search, so that connected ones are close together.
func (l *layout) setInitialOrder() {
	const unseen = -1
	for _, layer := range l.layers {
		for _, v := range layer {
			v.index = unseen
		}
	}
	next := make([]int, len(l.layers))
	var stack []*vertex
	for _, layer := range l.layers {
		for _, start := range layer {
			stack = append(stack, start)
			for len(stack) > 0 {
				v := stack[len(stack)-1]
				stack = stack[:len(stack)-1]
				if v.index != unseen {
					continue
				}
				v.index = next[v.layer]
				next[v.layer]++
				stack = append(append(stack, v.up...), v.down...)
			}
		}
	}
	l.sortLayers()
}

func (l *layout) sortLayers() {
	for _, layer := range l.layers {
		slices.SortStableFunc(layer, func(a, b *vertex) int { return cmp.Compare(a.index, b.index) })
		for i, v := range layer {
			v.index = i
		}
	}
}

// sortByNeighbours sorts each layer by the mean index of the neighbours in the previous layer, or in the next one if
// not down. reverse changes the order of vertices with equal means.
func (l *layout) sortByNeighbours(down, reverse bool) {
	for i := range l.layers {
		layer := l.layers[i]
		if !down {
			layer = l.layers[len(l.layers)-1-i]
		}
		for _, v := range layer {
			near := v.up
			if !down {
				near = v.down
			}
			v.sortKey = float64(v.index)
			if len(near) > 0 {
				sum := 0.0
				for _, w := range near {
					sum += float64(w.index)
				}
				v.sortKey = sum / float64(len(near))
			}
		}
		if reverse {
			slices.Reverse(layer)
		}
		slices.SortStableFunc(layer, func(a, b *vertex) int { return cmp.Compare(a.sortKey, b.sortKey) })
		for p, v := range layer {
			v.index = p
		}
	}
}

// copyOrder returns a copy of the layers.
func (l *layout) copyOrder() [][]*vertex {
	layers := make([][]*vertex, len(l.layers))
	for i := range layers {
		layers[i] = slices.Clone(l.layers[i])
	}
	return layers
}

// restoreOrder sets the layers to an earlier copy.
func (l *layout) restoreOrder(layers [][]*vertex) {
	l.layers = layers
	for _, layer := range layers {
		for i, v := range layer {
			v.index = i
		}
	}
}

// countCrossings counts the pairs of arcs that cross (Barth, Mutzel and Juenger 2004, with a Fenwick tree).
func (l *layout) countCrossings() int {
	total := 0
	for i := 1; i < len(l.layers); i++ {
		tree := make([]int, len(l.layers[i])+1)
		inserted := 0
		var ends []int
		for _, v := range l.layers[i-1] {
			ends = ends[:0]
			for _, w := range v.down {
				ends = append(ends, w.index)
			}
			for _, p := range ends { // earlier arcs that end after p cross this one
				total += inserted
				for k := p + 1; k > 0; k -= k & -k {
					total -= tree[k]
				}
			}
			for _, p := range ends {
				for k := p + 1; k < len(tree); k += k & -k {
					tree[k]++
				}
				inserted++
			}
		}
	}
	return total
}

// swapNeighbours exchanges neighbours in a layer as long as this reduces the crossings.
func (l *layout) swapNeighbours() {
	for range 8 {
		better := false
		for _, layer := range l.layers {
			for i := 1; i < len(layer); i++ {
				a, b := layer[i-1], layer[i]
				if countCrossingsOf(a, b) > countCrossingsOf(b, a) {
					layer[i-1], layer[i] = b, a
					a.index, b.index = i, i-1
					better = true
				}
			}
		}
		if !better {
			return
		}
	}
}

// maxComparedArcs limits the work of countCrossingsOf for boxes with many arcs.
const maxComparedArcs = 200

// countCrossingsOf counts the crossings between the arcs of a and those of b if a comes first.
func countCrossingsOf(a, b *vertex) int {
	n := 0
	for _, sides := range [2][2][]*vertex{{a.up, b.up}, {a.down, b.down}} {
		if len(sides[0])*len(sides[1]) > maxComparedArcs*maxComparedArcs {
			continue
		}
		for _, x := range sides[0] {
			for _, y := range sides[1] {
				if x.index > y.index {
					n++
				}
			}
		}
	}
	return n
}
