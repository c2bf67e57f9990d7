package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const scriptRoundTrip = 100 * time.Millisecond

var scriptRoundTrips = []time.Duration{0, scriptRoundTrip}

// writeScript gives both projects a script whose result depends on the edit, on its argument and on the data.
func (s *scriptSite) writeScript(ctx context.Context, edit string) error {
	return s.shell(ctx, `echo 'echo `+edit+` $1 $(tail -c 1000 data/00000 | cksum) >result.txt' | tee ours/fit.sh >theirs/fit.sh`)
}

// byPeer returns the commands that upload the project, run a command there, and download the changes.
func byPeer(command string) string {
	return `rsync -a theirs/ "$PEER:$HOME/remote/"
		$RSYNC_RSH "$PEER" "cd $HOME/remote &&" '` + command + `'
		rsync -a "$PEER:$HOME/remote/" theirs/`
}

// measureEdits measures an edit next to unchanged data.
func measureEdits(quick, full scriptData) func(context.Context, *bench) error {
	return func(ctx context.Context, b *bench) error {
		data := choose(b.quick, quick, full)
		return b.withScriptSite(ctx, data, func(s *scriptSite) error { return s.compareEdits(ctx, b, data) })
	}
}

const runFit = "cd ours; consort run --yes fit.sh"

// editCosts has one element for each edit.
type editCosts struct{ ours, peer, copies []scriptCost }

func (s *scriptSite) compareEdits(ctx context.Context, b *bench, data scriptData) error {
	if err := s.writeScript(ctx, "first"); err != nil {
		return err
	}
	if err := s.shell(ctx, "cp -a theirs remote; "+runFit+"; sync -f ."); err != nil {
		return err
	}

	for _, roundTrip := range scriptRoundTrips {
		s.setRoundTrip(roundTrip)
		var costs editCosts
		for n := range choose(b.quick, 1, 3) {
			if err := s.runEdit(ctx, fmt.Sprint("edit ", roundTrip, n), &costs); err != nil {
				return err
			}
		}
		costs.addTo(&b.table, fmt.Sprintf("edit next to %s, %s: ", data, ms(roundTrip)), data.bytes())
	}
	return nil
}

func (s *scriptSite) runEdit(ctx context.Context, edit string, costs *editCosts) error {
	if err := s.writeScript(ctx, edit); err != nil {
		return err
	}
	ours, err := s.costOf(ctx, s.consortTotals, runFit)
	if err != nil {
		return err
	}
	peer, err := s.costOf(ctx, s.peerTotals, byPeer("sh fit.sh"))
	if err != nil {
		return err
	}
	copied, err := s.costOf(ctx, noServers, "cp -r theirs copy")
	if err != nil {
		return err
	}

	costs.ours = append(costs.ours, ours)
	costs.peer = append(costs.peer, peer)
	costs.copies = append(costs.copies, copied)
	return s.shell(ctx, "rm -r copy; sync -f .; grep '^"+edit+" ' theirs/result.txt | cmp - ours/result.txt")
}

func (e editCosts) addTo(t *table, name string, data int64) {
	e.addTime(t, name+"time", func(c scriptCost) time.Duration { return c.wall })
	e.addTime(t, name+"CPU", scriptCost.cpu)
	t.addFigure(name+"CPU of client, coordinator, site", fmt.Sprintf("%s, %s, %s",
		ms(medianOf(e.ours, func(c scriptCost) time.Duration { return c.client.cpu })),
		ms(medianOf(e.ours, func(c scriptCost) time.Duration { return c.coordinator.cpu })),
		ms(medianOf(e.ours, func(c scriptCost) time.Duration { return c.site.cpu }))))

	addBytes := func(what string, figure func(scriptCost) int64) {
		addMultiple(t, name+what+"; against the data", medianOf(e.ours, figure), data, decimalBytes)
	}
	addBytes("client reads", func(c scriptCost) int64 { return c.client.read })
	addBytes("site reads", func(c scriptCost) int64 { return c.site.read })
	addBytes("site writes", func(c scriptCost) int64 { return c.site.written })

	toSite := func(c scriptCost) int64 { return c.toSite }
	addMultiple(t, name+"bytes to the site; against the peer", medianOf(e.ours, toSite), medianOf(e.peer, toSite), decimalBytes)
}

func (e editCosts) addTime(t *table, name string, figure func(scriptCost) time.Duration) {
	ours := medianOf(e.ours, figure)
	peer := medianOf(e.peer, figure)
	copied := medianOf(e.copies, figure)
	t.addWithCeiling(name+"; against the peer + 1.5 × cp -r", ms(ours), ms(peer)+" + 1.5 × "+ms(copied),
		float64(ours)/float64(peer+copied*3/2))
}

// runSweep runs the sweep "rows" both ways, and compares the results.
func (s *scriptSite) runSweep(ctx context.Context, rows int) (ours, peer scriptCost, err error) {
	if err := s.writeScript(ctx, "row"); err != nil {
		return ours, peer, err
	}
	ours, err = s.costOf(ctx, s.consortTotals,
		fmt.Sprintf("cd ours; consort run --yes --name rows --each n=1..%d fit.sh {n}", rows))
	if err != nil {
		return ours, peer, err
	}
	peer, err = s.costOf(ctx, s.peerTotals,
		byPeer(fmt.Sprintf("for n in $(seq %d); do sh fit.sh $n; mkdir -p rows/$n; mv result.txt rows/$n; done", rows)))
	if err != nil {
		return ours, peer, err
	}
	return ours, peer, s.checkRows(ctx, rows, "ours/rows/$n")
}

// checkRows compares the result of each row $n in a directory with the peer's.
func (s *scriptSite) checkRows(ctx context.Context, rows int, dir string) error {
	return s.shell(ctx, fmt.Sprintf("for n in $(seq %d); do cmp theirs/rows/$n/result.txt %s/result.txt; done", rows, dir))
}

// measureColdSweeps measures the bytes to a site that has none of the data.
func measureColdSweeps(ctx context.Context, b *bench) error {
	rows := choose(b.quick, 6, 20)
	large := scriptData{files: 1, size: choose(b.quick, 10, 200) * 1e6}
	small := scriptData{files: choose(b.quick, 100, 1000), size: 10_000}
	for _, data := range []scriptData{large, small} {
		for _, roundTrip := range scriptRoundTrips {
			err := b.withScriptSite(ctx, data, func(s *scriptSite) error {
				s.setRoundTrip(roundTrip)
				ours, peer, err := s.runSweep(ctx, rows)
				if err != nil {
					return err
				}
				name := fmt.Sprintf("%d rows next to %s, %s: ", rows, data, ms(roundTrip))
				addMultiple(&b.table, name+"bytes to the site; against the data", ours.toSite, data.bytes(), decimalBytes)
				addMultiple(&b.table, name+"bytes of the peer; against the data", peer.toSite, data.bytes(), decimalBytes)
				addMultiple(&b.table, name+"time; against the peer", ours.wall, peer.wall, ms)
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// measureRowCopies measures what the site reads and writes to give each row its copy of the data.
func measureRowCopies(ctx context.Context, b *bench) error {
	rows := choose(b.quick, 10, 200)
	for _, isCloned := range []bool{false, true} {
		data := scriptData{files: 1, size: choose(b.quick, 5, 20) * 1e6, isCloned: isCloned}
		name := fmt.Sprintf("%d rows next to %s, %s", rows, data, choose(isCloned, "XFS", "ordinary disk"))
		err := b.withScriptSite(ctx, data, func(s *scriptSite) error {
			ours, _, err := s.runSweep(ctx, rows)
			if err != nil {
				return err
			}
			copies := int64(rows) * data.bytes()
			addMultiple(&b.table, name+": site reads; against a copy per row", ours.site.read, copies, decimalBytes)
			addMultiple(&b.table, name+": site writes; against a copy per row", ours.site.written, copies, decimalBytes)
			addMultiple(&b.table, name+": site stores; against a copy per row", ours.site.stored, copies, decimalBytes)
			b.table.addFigure(name+": time, CPU of the site", ms(ours.wall)+", "+ms(ours.site.cpu))
			return nil
		})
		if errors.Is(err, errNoClones) {
			fmt.Fprintln(os.Stderr, err)
			b.table.addFigure(name, "not measured: "+errNoClones.Error())
		} else if err != nil {
			return err
		}
	}
	return nil
}

// measureRowDownloads measures "consort sweep results get".
func measureRowDownloads(ctx context.Context, b *bench) error {
	rows := choose(b.quick, 20, 200)
	return b.withScriptSite(ctx, scriptData{files: 1, size: 1000}, func(s *scriptSite) error {
		if _, _, err := s.runSweep(ctx, rows); err != nil {
			return err
		}
		for _, way := range []struct{ name, command, row string }{
			{"sweep results get", "consort sweep results get rows -d got", "got/$n/files"},
			{"sweep results get again", "consort sweep results get rows -d got", "got/$n/files"},
			{"rsync of the results", `rsync -a "$PEER:$HOME/remote/rows/" synced`, "synced/$n"},
		} {
			var took times
			for _, roundTrip := range scriptRoundTrips {
				s.setRoundTrip(roundTrip)
				dir := roundTrip.String()
				err := took.add(func() error { return s.shell(ctx, "mkdir -p "+dir+"; cd "+dir+"; "+way.command) })
				if err != nil {
					return err
				}
				if err := s.checkRows(ctx, rows, dir+"/"+way.row); err != nil {
					return err
				}
			}
			b.table.addRoundTrips(fmt.Sprintf("%s, %d rows, %s", way.name, rows, ms(scriptRoundTrip)),
				took[1], took[0], scriptRoundTrip)
		}
		return nil
	})
}
