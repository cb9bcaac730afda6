package canonical_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

type inner struct {
	A uint64   `json:"a"`
	B string   `json:"b"`
	C []uint64 `json:"c"`
}

func TestOnlyCanonicalBytesAreAccepted(t *testing.T) {
	for _, good := range []string{
		`{"a":0,"b":"","c":[]}`,
		`{"a":9007199254740991,"b":"é\"\\\b\t\n\f\r\u0000\u001f/<>&` + "\x7f\u2028\u2029\uffff\U0010ffff" + `","c":[0,1]}`,
	} {
		var v inner
		if err := canonical.Unmarshal([]byte(good), &v); err != nil {
			t.Errorf("%s: %v", good, err)
		}
		if again, err := canonical.Marshal(v); err != nil || string(again) != good {
			t.Errorf("%s is encoded again as %s (%v)", good, again, err)
		}
	}
	for _, bad := range []string{
		``, `{}`, `[]`, `null`, `0`, `""`,
		` {"a":0,"b":"","c":[]}`, `{"a":0,"b":"","c":[]} `, `{"a":0,"b":"","c":[]}{}`, "\xef\xbb\xbf" + `{"a":0,"b":"","c":[]}`,
		`{"a": 0,"b":"","c":[]}`, `{"b":"","a":0,"c":[]}`, `{"a":0,"b":"","c":[],"d":0}`, `{"a":0,"a":0,"b":"","c":[]}`,
		`{"A":0,"b":"","c":[]}`, `{"a":0,"b":""}`, `{"a":0,"b":"","c":null}`, `{"a":0,"b":null,"c":[]}`, `{"a":null,"b":"","c":[]}`,
		`{"a":-0,"b":"","c":[]}`, `{"a":-1,"b":"","c":[]}`, `{"a":+1,"b":"","c":[]}`, `{"a":01,"b":"","c":[]}`, `{"a":1.0,"b":"","c":[]}`,
		`{"a":1e0,"b":"","c":[]}`, `{"a":"1","b":"","c":[]}`, `{"a":9007199254740992,"b":"","c":[]}`,
		`{"a":18446744073709551616,"b":"","c":[]}`, `{"a":` + strings.Repeat("9", 1<<16) + `,"b":"","c":[]}`,
		`{"a":0,"b":"\u0041","c":[]}`, `{"a":0,"b":"\/","c":[]}`, `{"a":0,"b":"\u001F","c":[]}`, `{"a":0,"b":"\u0008","c":[]}`,
		`{"a":0,"b":"\u00e9","c":[]}`, `{"a":0,"b":"\ud83d\udd17","c":[]}`, `{"a":0,"b":"\ud800","c":[]}`, `{"a":0,"b":"` + "\xed\xa0\x80" + `","c":[]}`,
		`{"a":0,"b":"` + "\xff" + `","c":[]}`, `{"a":0,"b":"` + "\x01" + `","c":[]}`, `{"a":0,"b":"","c":[1,]}`, `{"a":0,"b":"","c":[1 ]}`,
		strings.Repeat("[", 1<<20), strings.Repeat(`{"a":`, 1<<18), `{"a":0,"b":"","c":` + strings.Repeat("[", 1<<18),
	} {
		var v inner
		if err := canonical.Unmarshal([]byte(bad), &v); err == nil {
			t.Errorf("%.60q: want it refused", bad)
		}
	}
}

func TestOrdinaryJSONHasACanonicalForm(t *testing.T) {
	const want = `{"a":1,"b":"é<&>","c":[2,3]}`
	for _, written := range []string{
		want,
		"{\"c\": [2, 3],\n\t\"b\": \"\\u00e9\\u003c\\u0026\\u003e\", \"a\": 1}\n",
		`{"\u0061":1,"b":"\u00E9<&>","c":[2,3]}`,
	} {
		if got, err := canonical.FromJSON([]byte(written), new(inner)); err != nil || string(got) != want {
			t.Errorf("%s: want %s, got %s (%v)", written, want, got, err)
		}
	}
	for written, message := range map[string]string{
		`{"a":1.5,"b":"","c":[]}`:              `field "a": want an integer from 0 to 9007199254740991, got 1.5`,
		`{"a":1.0,"b":"","c":[]}`:              `field "a": want an integer from 0 to 9007199254740991, got 1.0`,
		`{"a":9007199254740992,"b":"","c":[]}`: `field "a": want an integer from 0 to 9007199254740991, got 9007199254740992`,
		`{"a":"1","b":"","c":[]}`:              `field "a": want an integer from 0 to 9007199254740991, got "1"`,
		`{"a":0,"b":7,"c":[]}`:                 `field "b": wrong type: number`,
		`{"a":0,"b":"","c":[0,{}]}`:            `field "c.1": want an integer from 0 to 9007199254740991, got {}`,
		`{"a":0,"a":0,"b":"","c":[]}`:          `duplicate object member name "a"`,
		`{"a":0,"b":"","c":[],"d":{"e":0}}`:    `unknown field "d"`,
		`{"b":"","c":[]}`:                      `field "a" is missing`,
		`{"c":[1,2],"a":0}`:                    `field "b" is missing`,
		`{"a":0,"b":""}`:                       `field "c" is missing`,
		`{"a":0,"b":null,"c":[]}`:              `field "b": want a value, got null`,
		`null`:                                 `want a value, got null`,
		`[]`:                                   `wrong type: array`,
		`{"a":0`:                               `unexpected EOF after offset 6`,
	} {
		if got, err := canonical.FromJSON([]byte(written), new(inner)); err == nil || err.Error() != message {
			t.Errorf("%s: want error %s\ngot %s, %v", written, message, got, err)
		}
	}
}

func TestStringsThatAreNotUTF8AreNotWritten(t *testing.T) {
	if raw, err := canonical.Marshal(inner{B: "\xff"}); err == nil {
		t.Errorf("written as %s", raw)
	}
}

func TestMapsAreWrittenInOrder(t *testing.T) {
	raw, err := canonical.Marshal(map[string]uint64{"b": 2, "a": 1, "B": 3, "": 0, "aa": 4})
	if want := `{"":0,"B":3,"a":1,"aa":4,"b":2}`; err != nil || string(raw) != want {
		t.Errorf("written as %s (%v), want %s", raw, err, want)
	}
}

func TestErrorNamesTheFirstByteThatDiffers(t *testing.T) {
	err := canonical.Unmarshal([]byte(`{"a":0, "b":"","c":[]}`), new(inner))
	if err == nil || !strings.HasSuffix(err.Error(), "at byte 7") {
		t.Errorf("got %v, want byte 7", err)
	}
}

func FuzzUnmarshal(f *testing.F) {
	f.Add([]byte(`{"a":1,"b":"é\"\\\b\u0000","c":[0,9007199254740991]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var v inner
		if err := canonical.Unmarshal(raw, &v); err != nil {
			return
		}
		if again, err := canonical.Marshal(v); err != nil || string(again) != string(raw) {
			t.Fatalf("%s is encoded again as %s (%v)", raw, again, err)
		}
	})
}

// FuzzFromJSON checks that the output is canonical and means the same as the input.
func FuzzFromJSON(f *testing.F) {
	f.Add([]byte("{ \"c\": [0, 9007199254740991], \"b\": \"\\u00e9<\", \"a\": 1 }"))
	f.Add([]byte(`{"a":1,"b":"","c":null}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := canonical.FromJSON(raw, new(inner))
		if err != nil {
			if strings.ContainsAny(err.Error(), "\r\n") {
				t.Fatalf("%q: the error has several lines: %v", raw, err)
			}
			if canonical.Unmarshal(raw, new(inner)) == nil {
				t.Fatalf("%s is canonical, but refused: %v", raw, err)
			}
			return
		}
		var before, after inner
		if err := canonical.Unmarshal(got, &after); err != nil {
			t.Fatalf("%s became %s: %v", raw, got, err)
		}
		if err := json.Unmarshal(raw, &before); err != nil || !reflect.DeepEqual(before, after) {
			t.Fatalf("%s became %s (%v)", raw, got, err)
		}
	})
}

func TestSyntaxErrorDoesNotNameTheLibrary(t *testing.T) {
	_, err := canonical.FromJSON([]byte(`{"a":?}`), new(inner))
	if err == nil || !strings.Contains(err.Error(), "invalid character") || strings.Contains(err.Error(), "json") {
		t.Errorf("got %v", err)
	}
}
