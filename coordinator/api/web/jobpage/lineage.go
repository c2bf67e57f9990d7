package jobpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/coordinator/content"
	"consort/coordinator/provenance"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/usertext"
)

// The picture of the lineage has five columns: jobs that made the inputs, inputs, the job, its results, and jobs that
// used them.
const (
	columnMakers = iota
	columnInputs
	columnJob
	columnResults
	columnUsers
	columns
)

const (
	maxColumn  = 8 // nodes of a column; the others are counted
	nodeHeight = 28
	nodeGap    = 10
	columnGap  = 44
	charWidth  = 7 // of the font, on average
	maxLabel   = 24
)

// lineagePicture is a small picture with links.
type lineagePicture struct {
	Width, Height int
	Path          string // all edges
	Nodes         []lineageNode
	RecordURL     string
	CiteURL       string
	Steps         []stepView
}

// lineageNode is a file or a job. Its position is that of its box.
type lineageNode struct {
	Label, Title, URL string
	Class             string // job, this, file or more
	X, Y, Width       int
	TextX, TextY      int
	Radius            int

	id     string
	column int
}

// lineage draws the neighbours of a job. It is nil if there are none. Inputs that no job made link to their files.
func (v *jobView) lineage(ctx context.Context, d *jobData, facts *jobFacts) (*lineagePicture, error) {
	back, err := v.Provenance.Lineage(ctx, v.user, provenance.LineageQuery{
		ID: prov.JobID(d.Id).String(), Direction: provenance.Back, Depth: 2, Limit: 50, WithoutRows: true,
	})
	if err != nil {
		return nil, unlessOnlyPicture(err)
	}
	forth, err := v.Provenance.Lineage(ctx, v.user, provenance.LineageQuery{
		ID: prov.JobID(d.Id).String(), Direction: provenance.Forth, Depth: 2, Limit: 50,
	})
	if err != nil {
		return nil, unlessOnlyPicture(err)
	}
	if len(back.Nodes)+len(forth.Nodes) < 3 {
		return nil, nil
	}

	p := &lineagePicture{RecordURL: v.path("rest", d.Job.Job.Definition, d.Id, "provsvg"), CiteURL: v.path("cite", d.Id)}
	if p.Steps, err = v.earlierSteps(ctx, d, facts.gathered(d)); err != nil {
		return nil, err
	}
	drawing := lineageDrawing{view: v, focus: back.Focus, known: map[string]int{}, inputs: map[string]string{}}
	for _, in := range facts.Inputs {
		drawing.inputs[in.id] = in.URL
	}
	drawing.add(ctx, back, columnInputs, columnMakers)
	drawing.addSweeps(facts.gathered(d), p.Steps)
	drawing.add(ctx, forth, columnResults, columnUsers)
	drawing.layOut(p)
	return p, nil
}

// unlessOnlyPicture drops the errors after which the page is still useful without its picture.
func unlessOnlyPicture(err error) error {
	if _, isTooLarge := errors.AsType[*meter.LimitError](err); isTooLarge || content.IsUnreadable(err) {
		return nil
	}
	return err
}

// lineageDrawing collects nodes and edges.
type lineageDrawing struct {
	view   *jobView
	focus  string
	nodes  [columns][]lineageNode
	hidden [columns]int      // nodes that are only counted
	open   [columns]bool     // there are more nodes than were counted
	known  map[string]int    // column by id
	edges  [][2]string       // from left to right
	inputs map[string]string // addresses by id
}

// add adds the nodes of one direction: files go into one column, jobs into another.
func (g *lineageDrawing) add(ctx context.Context, l *provenance.Lineage, files, jobs int) {
	isReplaced := g.addMembers(l)
	for _, n := range l.Nodes {
		if _, known := g.known[n.ID]; known || files == columnInputs && isReplaced[n.ID] {
			continue
		}
		column := files
		if n.ID == g.focus {
			column = columnJob
		} else if strings.HasPrefix(n.ID, "job:") {
			column = jobs
		}
		g.known[n.ID] = column
		if len(g.nodes[column]) == maxColumn {
			g.hidden[column]++
			continue
		}
		node := g.view.lineageNode(ctx, n)
		node.column, node.URL = column, cmp.Or(node.URL, g.inputs[n.ID])
		if column == columnJob {
			node.Class = "job this"
		}
		g.nodes[column] = append(g.nodes[column], node)
	}
	g.open[jobs] = l.Truncated
	for _, e := range l.Edges {
		if e.Relation == provenance.Used || e.Relation == provenance.GeneratedBy {
			g.edges = append(g.edges, [2]string{e.To, e.From})
		}
	}
}

// addMembers connects the files of collections with their jobs. It returns the collections of which jobs have used only
// such files.
func (g *lineageDrawing) addMembers(l *provenance.Lineage) (isReplaced map[string]bool) {
	makers := map[string]string{}
	isUsed := map[string]bool{}
	for _, e := range l.Edges {
		switch e.Relation {
		case provenance.GeneratedBy:
			makers[e.From] = e.To
		case provenance.Used:
			isUsed[e.To] = true
		}
	}

	isReplaced = map[string]bool{}
	for _, e := range l.Edges {
		if e.Relation == provenance.MemberOf {
			g.edges = append(g.edges, [2]string{makers[e.From], e.To})
			isReplaced[e.From] = !isUsed[e.From]
		}
	}
	return isReplaced
}

// addSweeps adds each sweep as the one maker of the inputs that have gathered it.
func (g *lineageDrawing) addSweeps(inputs []provenance.Gathered, steps []stepView) {
	for _, in := range inputs {
		i := slices.IndexFunc(steps, func(s stepView) bool { return s.id == in.Sweep })
		if _, known := g.known[in.Sweep]; !known && i >= 0 {
			g.known[in.Sweep] = columnMakers
			g.nodes[columnMakers] = append(g.nodes[columnMakers], lineageNode{
				id: in.Sweep, Class: "job", Title: steps[i].Title, Label: usertext.Shorten(steps[i].Title, maxLabel), URL: steps[i].URL,
			})
		}
		g.edges = append(g.edges, [2]string{in.Sweep, in.Entity.String()})
	}
}

// lineageNode describes a node. One that the user may not read has no name and no link.
func (v *jobView) lineageNode(ctx context.Context, n provenance.Node) lineageNode {
	node := lineageNode{id: n.ID, Class: "file", Title: "A file that you may not read", Label: "hidden"}
	if strings.HasPrefix(n.ID, "job:") {
		node.Class, node.Title = "job", "A job that you may not read"
	}
	switch {
	case n.Job != nil && n.Job.Deleted:
		node.Label, node.Title = "deleted", "A deleted job"
	case n.Job != nil:
		node.Label = cmp.Or(v.Jobs.ShownName(n.Job.Definition, n.Job.Version), "job")
		node.Title = node.Label + " " + n.Job.ID
		node.URL = v.path("jobs", n.Job.ID)
	case n.File != nil:
		node.Title = cmp.Or(n.File.Name, n.File.Result, n.File.URL, "file")
		node.Label = node.Title
		node.URL = v.resultURL(ctx, n.File.Job, n.File.Result)
	}
	node.Label = usertext.Shorten(node.Label, maxLabel)
	return node
}

// layOut gives each node its place: columns from left to right, each in the middle of the height.
func (g *lineageDrawing) layOut(p *lineagePicture) {
	rows := 0
	for i := range g.nodes {
		if g.hidden[i] > 0 {
			label := fmt.Sprintf("+%d more", g.hidden[i])
			if g.open[i] {
				label = fmt.Sprintf("+%d or more", g.hidden[i])
			}
			g.nodes[i] = append(g.nodes[i], lineageNode{Label: label, Class: "more", column: i})
		}
		rows = max(rows, len(g.nodes[i]))
	}
	p.Height = rows*(nodeHeight+nodeGap) + nodeGap

	x := 2
	for _, column := range g.nodes {
		if len(column) == 0 {
			continue
		}
		width := 0
		for _, n := range column {
			width = max(width, utf8.RuneCountInString(n.Label)*charWidth+28)
		}
		y := (p.Height - len(column)*(nodeHeight+nodeGap) + nodeGap) / 2
		for _, n := range column {
			n.X, n.Y, n.Width, n.TextX, n.TextY = x, y, width, x+width/2, y+nodeHeight*2/3
			n.Radius = nodeHeight / 2
			if strings.HasPrefix(n.Class, "job") {
				n.Radius = 4
			}
			p.Nodes = append(p.Nodes, n)
			y += nodeHeight + nodeGap
		}
		x += width + columnGap
	}
	p.Width = x - columnGap + 2
	p.Path = g.path(p.Nodes)
}

// path draws the edges between the nodes. Edges of nodes that are only counted end at their number.
func (g *lineageDrawing) path(nodes []lineageNode) string {
	find := func(id string) int {
		if i := slices.IndexFunc(nodes, func(n lineageNode) bool { return n.id == id }); i >= 0 {
			return i
		}
		column, known := g.known[id]
		if !known {
			return -1
		}
		return slices.IndexFunc(nodes, func(n lineageNode) bool { return n.Class == "more" && n.column == column })
	}
	var path strings.Builder
	drawn := map[[2]int]bool{}
	for _, e := range g.edges {
		from, to := find(e[0]), find(e[1])
		if from < 0 || to < 0 || drawn[[2]int{from, to}] || nodes[from].column >= nodes[to].column {
			continue
		}
		drawn[[2]int{from, to}] = true
		a, b := nodes[from], nodes[to]
		x1, y1, x2, y2 := a.X+a.Width, a.Y+nodeHeight/2, b.X, b.Y+nodeHeight/2
		middle := (x1 + x2) / 2
		fmt.Fprintf(&path, "M%d %dC%d %d %d %d %d %d", x1, y1, middle, y1, middle, y2, x2, y2)
	}
	return path.String()
}
