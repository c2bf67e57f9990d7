package sweeps

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// TestCellsKeepEveryField also fails for a new field of item that pack forgets.
func TestCellsKeepEveryField(t *testing.T) {
	var full item
	for field, v := range reflect.ValueOf(&full).Elem().Fields() {
		switch v.Kind() {
		case reflect.String:
			v.SetString(strings.Repeat(field.Name, 40))
		case reflect.Bool:
			v.SetBool(true)
		case reflect.Int64:
			v.SetInt(1 << 50)
		default:
			v.SetUint(99_999)
		}
	}
	want := []item{{}, {Text: "1.5"}, full, {Row: 1}, {}}
	packed := pack(want[:2]...) + pack(want[2:]...)
	if got := packed.items(); !reflect.DeepEqual(got, want) || packed.at(2) != full {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// released is a plan as the second release stores it.
const released = `{"format":1,"fixed":{"a":[{"text":"1"}]},"key":"k","change":{"new":2},"columns":["b","in"],"rows":[` +
	`{"name":"x","cells":[{"text":"\u003c"},{"text":"f","path":"d/f","sha256":"ab","size":3}],"since":1,` +
	`"changes":{"a":["2"]}},{"name":"y","cells":[{},{"text":"r","sweep":"s","row":7,"result":"out"}],"since":2,` +
	`"changes":{"a":["2"]}}],"folders":{"cd":[{"Path":"d/","SHA256":"","Size":0}]}}`

func TestPlanFile(t *testing.T) {
	var streamed, whole, again plan
	if err := streamed.read(strings.NewReader(released)); err != nil {
		t.Fatal(err)
	}
	if got, want := streamed.Rows[1].Cells.at(1), (item{Text: "r", Sweep: "s", Row: 7, Result: "out"}); got != want {
		t.Errorf("the last cell is %+v, want %+v", got, want)
	}
	var written bytes.Buffer
	if err := streamed.write(&written); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(released), &whole); err != nil || !reflect.DeepEqual(streamed, whole) {
		t.Errorf("read by rows: %+v, want as a whole: %+v (%v)", streamed, whole, err)
	}
	if err := json.Unmarshal(written.Bytes(), &again); err != nil || !reflect.DeepEqual(again, whole) {
		t.Errorf("written and read as a whole: %+v, want %+v (%v)", again, whole, err)
	}
	for _, damaged := range []string{released[:len(released)-1], released[:200], released + "x", ""} {
		if err := new(plan).read(strings.NewReader(damaged)); err == nil {
			t.Errorf("%d of %d bytes: no error, want one", len(damaged), len(released))
		}
	}
}
