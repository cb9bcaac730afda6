package record_test

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

type subjectVector struct {
	Name, Data string
	Want       record.Record
	Canonical  bool // Encode gives Data
}

func subjectVectors(t testing.TB) (vectors []subjectVector) {
	t.Helper()
	raw, err := os.ReadFile("testdata/subjects.json")
	if err == nil {
		err = json.Unmarshal(raw, &vectors)
	}
	if err != nil || len(vectors) == 0 {
		t.Fatalf("%d vectors, %v", len(vectors), err)
	}
	return vectors
}

func TestFormsWithSubjectsAgreeWithTheVectors(t *testing.T) {
	for _, v := range subjectVectors(t) {
		if got := record.Parse(v.Data); !reflect.DeepEqual(got, v.Want) {
			t.Errorf("%s: got %+v, want %+v", v.Name, got, v.Want)
		}
		if data, err := v.Want.Encode(); v.Canonical && (err != nil || data != v.Data) {
			t.Errorf("%s: encoded as %s (%v), want %s", v.Name, data, err, v.Data)
		}
	}
}

func TestSubjectsThatLookAlikeHaveTheSameBytes(t *testing.T) {
	const want = `{"subject":"café","text":"x","type":"lp2p.subject"}`
	for _, name := range []string{"caf\u00e9", "cafe\u0301", "\ufeff café\u00a0\r\n"} {
		if got, err := (record.Record{Subject: name, Text: "x"}).Encode(); err != nil || got != want {
			t.Errorf("%q: got %s, %v", name, got, err)
		}
	}
}

func TestRecordsOfNoFormAreNotEncoded(t *testing.T) {
	for _, r := range []record.Record{
		{},
		{Subject: "a"},
		{Withdrawn: true},
		{Subject: " ", Text: "x"},
		{Subject: "\xff", Text: "x"},
		{Subject: "a", Text: "\xff"},
		{Subject: "a", File: &record.File{}, Withdrawn: true},
		{Subject: "a", File: &record.File{Name: "\xff"}},
	} {
		if data, err := r.Encode(); err == nil {
			t.Errorf("%+v is encoded as %s", r, data)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, v := range subjectVectors(f) {
		f.Add(v.Data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		r := record.Parse(data)
		if clean, err := record.CleanSubject(r.Subject); err != nil || clean != r.Subject {
			return
		}
		again, err := r.Encode()
		if err != nil || !reflect.DeepEqual(record.Parse(again), r) {
			t.Fatalf("%q is encoded again as %q (%v)", data, again, err)
		}
	})
}
