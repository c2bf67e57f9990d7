package samedata

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/png"
	"strings"
	"testing"
)

func TestLargestGap(t *testing.T) {
	array := func(head string, order binary.ByteOrder, values any) string {
		data, _ := binary.Append([]byte(head), order, values)
		return string(data)
	}
	scaled := func(values ...int16) string {
		head := ""
		for card := range strings.SplitSeq("SIMPLE T,BITPIX 16,NAXIS 1,NAXIS1 2,BSCALE 0.5,BZERO 100", ",") {
			key, value, _ := strings.Cut(card, " ")
			head += fmt.Sprintf("%-8s= %20s%50s", key, value, "")
		}
		return array(fmt.Sprintf("%-2880s", head+"END"), binary.BigEndian, values) + strings.Repeat("\x00", 2876)
	}
	npy := func(values ...float64) string {
		return array("\x93NUMPY\x01\x00\n\x00{'descr': '<f8', 'fortran_order': False, 'shape': (2,)}\n", binary.LittleEndian, values)
	}
	vot := func(cell string) string {
		return `<VOTABLE><RESOURCE><TABLE><FIELD name="a" datatype="double"/><DATA><TABLEDATA><TR><TD>` + cell +
			`</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`
	}
	for _, c := range [][3]string{
		{"a,b\n1.5,nan\n-2,7\n", "a,b\n1.25,nan\n-2.5,7\n", "0.5 (-2, now -2.5)"},
		{"x = 1.0D+02", "x = 1.5D+02", "50 (100, now 150)"},
		{`{"id": 5853498713190525697}`, `{"id": 5853498713190525698}`, "1 (5853498713190525697, now 5853498713190525698)"},
		{"1 2", "1 nan", "+Inf (2, now NaN)"},
		{"1 2", "5 1 2", "0 (0, now 0)"},
		{scaled(1, -4), scaled(2, 2), "3 (98, now 101)"},
		{npy(1, 2), npy(1, 2.125), "0.125 (2, now 2.125)"},
		{vot("1e-3"), vot("3e-3"), "0.002 (0.001, now 0.003)"},
	} {
		if got := compareTexts(t, Options{}, c[0], c[1]).Largest.String(); got != c[2] {
			t.Errorf("%.40q: %s, want %s", c[0], got, c[2])
		}
	}
}

func TestPicturesAndNotebooks(t *testing.T) {
	picture := func(level png.CompressionLevel, pixels ...byte) string {
		var file bytes.Buffer
		_ = (&png.Encoder{CompressionLevel: level}).Encode(&file, &image.Gray{Pix: pixels, Stride: 2, Rect: image.Rect(0, 0, 2, 1)})
		return file.String()
	}
	notebook := func(id, text string) string {
		return `{"cells": [{"cell_type": "code", "id": "` + id + `", "metadata": {"execution": {"a": "` + id + `"}},
			"outputs": [{"name": "stdout", "text": [` + text + `]}]}]}`
	}
	svg := func(a, b, used, x int) string {
		return fmt.Sprintf("<svg>\n<path id=\"m%010x\"/><path id=\"m%010x\"/>\n<use href=\"#m%010x\" x=\"%d\"/></svg>", a, b, used, x)
	}
	for _, c := range [][3]string{
		{picture(png.NoCompression, 1, 2), picture(png.BestCompression, 1, 2), "identical data"},
		{picture(0, 1, 2), picture(0, 1, 3), "different: 1 of 2 pixels"},
		{notebook("a", `"12"`), notebook("b", `"1"]}, {"name": "stdout", "text": ["2"`), "identical data"},
		{notebook("a", `"12"`), notebook("a", `"13"`), "different: cell 1"},
		{svg(1, 2, 1, 0), svg(7, 8, 7, 0), "identical data"},
		{svg(1, 2, 1, 0), svg(7, 8, 8, 0), "different"},
		{svg(1, 2, 1, 0), svg(7, 8, 7, 1), "different"},
	} {
		if got, err := new(Options).Compare(t.Context(), strings.NewReader(c[0]), strings.NewReader(c[1])); !strings.HasPrefix(got.String(), c[2]) || err != nil {
			t.Errorf("%q: %v, %v; want %s", c[1], got, err, c[2])
		}
	}
}
