package live

import (
	"bufio"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/watch"
)

func list(items ...string) []Part {
	p := Part{ID: "rows", List: true}
	for _, item := range items {
		id, html, _ := strings.Cut(item, "=")
		p.Items = append(p.Items, Item{ID: id, HTML: html})
	}
	return []Part{p, {ID: "head", HTML: "<h1>A</h1>"}}
}

func TestEncodeChanges(t *testing.T) {
	for _, c := range []struct {
		name     string
		old, new []Part
		want     string
	}{
		{"nothing", list("a=1"), list("a=1"), ""},
		{"all", nil, list("a=1"), `[{"id":"rows","items":[["a","1"]],"list":true},{"id":"head","html":"<h1>A</h1>"}]`},
		{"new child", list("a=1"), list("b=2", "a=1"), `[{"id":"rows","items":[["b","2"],["a",""]],"list":true}]`},
		{"changed child", list("a=1", "b=2"), list("a=3", "b=2"), `[{"id":"rows","items":[["a","3"],["b",""]],"list":true}]`},
		{"removed child", list("a=1", "b=2"), list("b=2"), `[{"id":"rows","items":[["b",""]],"list":true}]`},
		{"no child is left", list("a=1"), list(), `[{"id":"rows","list":true}]`},
	} {
		if got := string(encodeChanges(c.old, c.new)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
		if (Fingerprint(c.old) == Fingerprint(c.new)) != (c.want == "") {
			t.Errorf("%s: the fingerprints are wrong", c.name)
		}
	}
}

// tab is an open page: what it received so far.
type tab struct {
	text strings.Builder
	stop context.CancelFunc
}

// open starts to follow a source, as Stream does.
func open(t *testing.T, f *Feeds, s Source, fingerprint string) *tab {
	ctx, stop := context.WithCancel(t.Context())
	p := &tab{stop: stop}
	go func() {
		used := f.join(ctx, s)
		defer f.leave(s.Key, used)
		w := bufio.NewWriter(&p.text)
		f.send(ctx, w, w.Flush, used, fingerprint)
	}()
	return p
}

// events returns the data of the events since the last call.
func (p *tab) events() []string {
	synctest.Wait()
	var data []string
	for line := range strings.Lines(p.text.String()) {
		if text, ok := strings.CutPrefix(line, "data: "); ok {
			data = append(data, strings.TrimSpace(text))
		}
	}
	p.text.Reset()
	return data
}

func TestFeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := watch.New()
		f := New(hub, func() error { return nil })
		made, text := 0, atomic.Pointer[string]{}
		set := func(s string) {
			text.Store(&s)
			hub.Publish([]watch.Event{{Job: "j"}})
		}
		set("one")
		source := Source{Key: "k", Topics: []watch.Topic{watch.All}, Parts: func(context.Context) ([]Part, error) {
			made++
			return []Part{{ID: "a", HTML: *text.Load()}}, nil
		}}

		pages := []*tab{open(t, f, source, ""), open(t, f, source, Fingerprint([]Part{{ID: "a", HTML: "one"}}))}
		if a, b := pages[0].events(), pages[1].events(); len(a) != 1 || len(b) != 0 {
			t.Errorf("at the start, the pages got %q and %q; the second one has the newest parts", a, b)
		}

		// Many events at once are one update, and both pages share it.
		before := made
		for range 100 {
			set("two")
		}
		time.Sleep(minPause + time.Millisecond)
		for i, p := range pages {
			if got := p.events(); len(got) != 1 || !strings.Contains(got[0], "two") {
				t.Errorf("page %d got %q", i, got)
			}
		}
		if n := made - before; n > 2 {
			t.Errorf("the parts were made %d times for one change", n)
		}

		// An event that changes nothing on the page sends nothing.
		set("two")
		time.Sleep(2 * time.Second)
		if got := pages[0].events(); len(got) != 0 {
			t.Errorf("without a change, the page got %q", got)
		}

		// The script of the page counts durations.
		set(`<span data-since="100">5 s</span>`)
		time.Sleep(2 * time.Second)
		set(`<span data-since="100">7 s</span>`)
		time.Sleep(2 * time.Second)
		if got := pages[0].events(); len(got) != 1 {
			t.Errorf("for a duration that grows, the page got %q", got)
		}

		pages[0].stop()
		pages[1].stop()
		synctest.Wait()
		if len(f.byKey) != 0 || hub.Len() != 0 {
			t.Errorf("%d feeds and %d subscriptions are left", len(f.byKey), hub.Len())
		}
	})
}

// TestFeedEndsWithServer checks that open pages do not keep a server from stopping.
func TestFeedEndsWithServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := watch.New()
		f := New(hub, func() error { return nil })
		p := open(t, f, Source{Key: "k", Topics: []watch.Topic{watch.All}, Parts: func(context.Context) ([]Part, error) {
			return []Part{{ID: "a", HTML: "one"}}, nil
		}}, "")
		p.events()
		time.Sleep(minPause * 2)
		hub.Close()
		time.Sleep(minPause * 2)
		synctest.Wait()
		if len(f.byKey) != 0 {
			t.Error("the feed continues after the hub was closed")
		}
		p.stop()
	})
}

func TestPulse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isCutOff atomic.Bool
		f := New(watch.New(), func() error {
			if isCutOff.Load() {
				return context.DeadlineExceeded
			}
			return nil
		})
		p := open(t, f, Source{Parts: func(context.Context) ([]Part, error) { return nil, nil }}, "")
		defer p.stop()
		for _, event := range []string{"alive", "no-quorum"} {
			p.events()
			isCutOff.Store(event == "no-quorum")
			time.Sleep(pulse)
			synctest.Wait()
			if got, want := p.text.String(), "event: "+event+"\ndata:\n\n"; got != want {
				t.Errorf("a page without changes got %q, want %q", got, want)
			}
		}
	})
}
