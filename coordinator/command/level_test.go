package command

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func TestCommandsOfNewerVersions(t *testing.T) {
	lease := &Lease{Job: "j"}
	lease.ProtoReflect().SetUnknown(append(protowire.AppendTag(nil, 999, protowire.VarintType), 1))
	for _, body := range []proto.Message{&GrantLeases{Leases: []*Lease{lease}}, &FeatureLevel{Level: KnownLevel + 1}} {
		data, _ := Encode(New("", body))
		if _, err := Decode(data); !errors.Is(err, ErrUnknown) {
			t.Errorf("%v: %v", body, err)
		}
	}
}

// releasedLevels returns the levels of the released fields and enum values, by names such as "CreateJob 63".
func releasedLevels(t *testing.T) map[string]uint32 {
	text, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	levels := map[string]uint32{}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		words := strings.Fields(line)
		level, err := strconv.ParseUint(words[0], 10, 32)
		if err != nil {
			t.Fatal(err)
		}
		for _, number := range words[2:] {
			levels[words[1]+" "+number] = uint32(level)
		}
	}
	return levels
}

// setValue sets a field, or makes a value its only element.
func setValue(m protoreflect.Message, field protoreflect.FieldDescriptor, value protoreflect.Value) {
	m.Clear(field)
	if field.IsList() {
		m.Mutable(field).List().Append(value)
	} else {
		m.Set(field, value)
	}
}

// exampleOf returns an empty message, or a value other than the default, for a field that is no enum.
func exampleOf(m protoreflect.Message, field protoreflect.FieldDescriptor) protoreflect.Value {
	value := m.NewField(field)
	if field.IsList() {
		value = value.List().NewElement()
	}
	for _, example := range []any{true, "a", []byte{1}, int32(1), int64(1), uint32(1), uint64(1), float64(1)} {
		if fmt.Sprintf("%T", example) == fmt.Sprintf("%T", value.Interface()) {
			return protoreflect.ValueOf(example)
		}
	}
	return value
}

// TestEveryFieldHasItsLevel sets each field and each value of an enum, at each place where a command can have it. The
// command must need the level of the first release that knows all of it, or the newest level if none does.
func TestEveryFieldHasItsLevel(t *testing.T) {
	released, found := releasedLevels(t), map[string]bool{}
	levelOf := func(parent protoreflect.Descriptor, number int32) uint32 {
		name := fmt.Sprint(strings.TrimPrefix(string(parent.FullName()), "consort.command.v1."), " ", number)
		found[name] = true
		if level, isReleased := released[name]; isReleased {
			return level
		}
		return newestLevel
	}

	c := new(Command)
	check := func(path string, want uint32) {
		if got := c.NeededLevel(); got != want {
			t.Errorf("%s needs level %d, want %d; command.proto must name that level", path, got, want)
		}
	}
	var visit func(m protoreflect.Message, path string, outer uint32)
	visit = func(m protoreflect.Message, path string, outer uint32) {
		for i := range m.Descriptor().Fields().Len() {
			field := m.Descriptor().Fields().Get(i)
			path, want := path+"."+field.TextName(), max(outer, levelOf(m.Descriptor(), int32(field.Number())))
			if enum := field.Enum(); enum != nil {
				for j := range enum.Values().Len() {
					value := enum.Values().Get(j)
					setValue(m, field, protoreflect.ValueOfEnum(value.Number()))
					if want := max(want, levelOf(enum, int32(value.Number()))); m.Has(field) {
						check(path+" = "+string(value.Name()), want)
					}
				}
			} else {
				value := exampleOf(m, field)
				setValue(m, field, value)
				if check(path, want); field.Message() != nil {
					visit(value.Message(), path, want)
				}
			}
			m.Clear(field)
		}
	}
	visit(c.ProtoReflect(), "Command", LevelFirst)

	for name := range released {
		if !found[name] {
			t.Errorf("%s is released, and no command has it any more", name)
		}
	}
}

func TestNewValuesOfOldFields(t *testing.T) {
	for _, body := range []proto.Message{
		&AddToken{Scope: ScopeBackup},
		&StartSession{Method: LoginByPortal},
		&RecordLogin{Method: LoginByPortal},
		&FailAttempt{Class: "credential"},
		&StageManifest{Files: []*File{{Path: "a"}, {Path: "b/"}}},
		&MarkNotified{Notices: []*Notice{{Job: "s01ke5nz0000000000000000000"}}},
	} {
		c := New("", body)
		if c.RefusalAt(LevelFirstRelease) == nil || c.RefusalAt(LevelSecondRelease) != nil {
			t.Errorf("%v needs level %d, want %d", c, c.NeededLevel(), LevelSecondRelease)
		}
	}
}
