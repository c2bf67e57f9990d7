package sweep

import (
	"context"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func expand(text string, ofNumbers bool) ([]string, error) {
	list, err := ParseList(context.Background(), text, ofNumbers)
	if err != nil {
		return nil, err
	}
	return list.Values(context.Background())
}

func TestExpand(t *testing.T) {
	for text, want := range map[string]string{
		"g, r,i": "g r i", "1..3": "1 2 3", "-1..1,7": "-1 0 1 7", "−1 .. 0": "-1 0",
		"lin:0:1:6": "0 0.2 0.4 0.6 0.8 1", "lin:-0.1:0.1:3": "-0.1 0 0.1", "LIN:3:1:3": "3 2 1",
		"lin:0:1:4":                          "0 0.333333333333333 0.666666666666667 1",
		"lin:2460000.5:2460000.6:3":          "2460000.5 2460000.55 2460000.6",
		"log:0.2:3.2:5":                      "0.2 0.4 0.8 1.6 3.2",
		"log:1e-3:1e3:3,log:-1:-4:3":         "0.001 1 1000 -1 -2 -4",
		"9007199254740993..9007199254740994": "9007199254740993 9007199254740994",
	} {
		if got, err := expand(text, true); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v; want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"1,,2": "empty", "3..1": "greater", "0.5..2": "whole numbers", "1..100001": "at most 100000",
		"-9223372036854775808..9223372036854775807": "at most 100000",
		"lin:1:2:0.1": "not the step", "lin:1:2": "lin:FROM:TO:COUNT", "lin:1:inf:3": "must be numbers", "lin:1:1:3": "too close",
		"log:-3:3:7": "not exponents", "log:0:1:3": "not be 0", "1..60000,1..60000": "at most 100000",
		"lin:0." + strings.Repeat("3", 3000) + ":1:100000": "at most 1000 characters",
	} {
		if got, err := expand(text, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %.5q, %v; want an error with %q", text, got, err, want)
		}
	}
	if got, err := expand("12:30:00,a..b", false); err != nil || len(got) != 2 {
		t.Errorf("texts that are no ranges: got %q, %v", got, err)
	}
}

func TestCompareNames(t *testing.T) {
	want := []string{"", "a", "night-02", "night-2", "night-10", "night-10b", "night-b"}
	got := slices.Clone(want)
	slices.Reverse(got)
	if slices.SortFunc(got, CompareNames); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// FuzzList checks that a list needs memory only for its text until its values are asked for, and that both ways to get
// a value agree.
func FuzzList(f *testing.F) {
	for _, seed := range []string{
		"g,r,i", "1..100000", "lin:0:1:11,log:1e-300:1e300:7", "lin:1e-9999:1e308:3", "−1 .. 0", "lin:1:1:3", "1,,",
		"lin:0." + strings.Repeat("3", 990) + ":1:100000",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var list *List
		var err error
		testenv.CheckAllocations(t, 1<<20+2000*len(text), func() { list, err = ParseList(t.Context(), text, true) })
		if err != nil {
			return
		}
		if list.Len() < 1 || list.Len() > MaxRows {
			t.Fatalf("%d values, want 1 to %d", list.Len(), MaxRows)
		}
		if list.At(list.Len()/2) == "" {
			t.Error("the value in the middle is empty")
		}
		if list.Len() > 100 {
			return
		}
		values, _ := list.Values(t.Context())
		for i, v := range values {
			if got := list.At(i); got != v {
				t.Errorf("value %d is %q alone and %q among all, want the same", i, got, v)
			}
		}
	})
}
