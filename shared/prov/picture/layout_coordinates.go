package picture

import "math"

// Distances in pixels.
const (
	gapNodes  = 16.0 // between boxes of a layer
	gapTracks = 5.0  // next to an arc that passes a layer
	gapLayers = 30.0 // between layers, at least
	gapLabels = 20.0 // between a layer of boxes and one of labels, at least
)

// minDistance returns the smallest distance between the axes of neighbours in a layer.
func minDistance(a, b *vertex) float64 {
	gap := gapNodes
	if a.boxIndex < 0 || b.boxIndex < 0 {
		gap = gapTracks
	}
	return a.after + gap + b.before
}

// placeAcross sets the v of all vertices. In each round, every layer moves as close to its neighbours as its order
// permits.
func (l *layout) placeAcross() {
	for _, layer := range l.layers {
		for i, v := range layer {
			if i > 0 {
				v.v = layer[i-1].v + minDistance(layer[i-1], v)
			}
		}
		if n := len(layer); n > 0 {
			half := layer[n-1].v / 2
			for _, v := range layer {
				v.v -= half
			}
		}
	}

	rounds := min(40, max(12, 200_000/l.vertexCount()))
	for round := range rounds {
		l.measureRuns(round >= rounds/2)
		for i := range l.layers {
			layer, ups, downs := l.layers[i], 1.0, 0.0
			if round%2 == 1 {
				layer, ups, downs = l.layers[len(l.layers)-1-i], 0, 1
			}
			if round >= rounds-10 {
				ups, downs = 1, 1
			}
			placeLayer(layer, ups, downs)
		}
	}

	least := math.Inf(1)
	for _, layer := range l.layers {
		for _, v := range layer {
			least = min(least, v.v-v.before)
		}
	}
	for _, layer := range l.layers {
		for _, v := range layer {
			v.v -= least
		}
	}
}

// measureRuns computes the means of the straight runs. Without pulling, they have no effect.
func (l *layout) measureRuns(pulling bool) {
	for _, layer := range l.layers {
		for _, v := range layer {
			if v.run != nil {
				v.run.sum, v.run.count = 0, 0
			}
		}
	}
	if !pulling {
		return
	}
	for _, layer := range l.layers {
		for _, v := range layer {
			if v.run != nil {
				v.run.sum, v.run.count = v.run.sum+v.v, v.run.count+1
				v.run.mean = v.run.sum / v.run.count
			}
		}
	}
}

// runWeight is how strongly a vertex is drawn to the mean of its run.
const runWeight = 24

// arcWeight is how strongly an arc draws its ends to the same v. Long arcs should be straight.
func arcWeight(a, b *vertex) float64 {
	switch {
	case a.label != nil || b.label != nil:
		return 2
	case a.boxIndex < 0 && b.boxIndex < 0:
		return 12
	case a.boxIndex < 0 || b.boxIndex < 0:
		return 2
	}
	return 1
}

// placeLayer moves the vertices of a layer towards the mean of their neighbours. Pooling adjacent violators (Barlow
// et al. 1972) gives the best positions that keep order and distances.
func placeLayer(layer []*vertex, ups, downs float64) {
	type block struct{ sum, weight, size float64 }
	blocks := make([]block, 0, len(layer))
	offset := make([]float64, len(layer))
	for i, v := range layer {
		if i > 0 {
			offset[i] = offset[i-1] + minDistance(layer[i-1], v)
		}
		sum, weight := 0.01*v.v, 0.01
		for _, w := range v.up {
			p := arcWeight(v, w) * ups
			sum, weight = sum+p*w.v, weight+p
		}
		for _, w := range v.down {
			p := arcWeight(v, w) * downs
			sum, weight = sum+p*w.v, weight+p
		}
		if v.run != nil && v.run.count > 1 {
			sum, weight = sum+runWeight*v.run.mean, weight+runWeight
		}
		b := block{sum - weight*offset[i], weight, 1}
		for len(blocks) > 0 {
			last := blocks[len(blocks)-1]
			if last.sum/last.weight <= b.sum/b.weight {
				break
			}
			b.sum, b.weight, b.size = b.sum+last.sum, b.weight+last.weight, b.size+last.size
			blocks = blocks[:len(blocks)-1]
		}
		blocks = append(blocks, b)
	}

	i := 0
	for _, b := range blocks {
		for range int(b.size) {
			layer[i].v = b.sum/b.weight + offset[i]
			i++
		}
	}
}

// placeAlong sets the u of the layers, with more space where arcs are steep.
func (l *layout) placeAlong() {
	u := 0.0
	for i, layer := range l.layers {
		thick := thickness(layer)
		if i > 0 {
			u += l.layerGap(i)
		}
		for _, v := range layer {
			v.u = u + thick/2
		}
		u += thick
	}
}

func thickness(layer []*vertex) float64 {
	t := 0.0
	for _, v := range layer {
		t = max(t, v.thickness)
	}
	return t
}

// layerGap returns the distance between layer i and the previous one.
func (l *layout) layerGap(i int) float64 {
	steepest := 0.0
	for _, v := range l.layers[i] {
		for _, w := range v.up {
			steepest = max(steepest, math.Abs(v.v-w.v))
		}
	}
	least := gapLayers
	if l.labelled {
		least = gapLabels
	}
	return least + min(steepest*0.18, 70)
}

// extent returns the size of the layout along u and v.
func (l *layout) extent() (along, across float64) {
	for _, layer := range l.layers {
		for _, v := range layer {
			along, across = max(along, v.u+v.thickness/2), max(across, v.v+v.after)
		}
	}
	for _, way := range l.lanes {
		along = max(along, way.right)
	}
	return along, across
}
