package paymentlist

import (
	"bytes"
	"crypto/ed25519"
	"encoding/csv"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func addressFor(seed byte) chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))[ed25519.SeedSize:])
}

var ann, bob = addressFor(1), addressFor(2)

func addressOf(text string) (chain.Address, error) {
	if address, isName := map[string]chain.Address{"ann": ann, "bob": bob, "system": chain.SystemAddress}[text]; isName {
		return address, nil
	}
	return chain.ParseAddress(text)
}

func describe(list []Payment) (rows []string) {
	for _, p := range list {
		rows = append(rows, fmt.Sprintf("%s %d %q", p.To, p.Amount, p.Data))
	}
	return rows
}

func TestEachFormOfAListGivesTheSamePayments(t *testing.T) {
	want := describe([]Payment{{To: ann, Amount: 10, Data: "refund, order 7"}, {To: bob, Amount: 20}})
	for name, text := range map[string]string{
		"no header":             "ann,10,\"refund, order 7\"\nbob,20",
		"a header":              "address,amount,text\nann,10,\"refund, order 7\"\n" + string(bob) + ",20\n",
		"capitals and spaces":   " Address , AMOUNT ,Text\n ann , 010 ,\"refund, order 7\"\nbob,20,\n",
		"semicolons":            "To;Amount;Memo\r\nann;10;refund, order 7\r\nbob;20;\r\n",
		"tabs":                  "ann\t10\trefund, order 7\nbob\t20\t\n",
		"empty rows":            "\n;;\naddress;amount;text\n\nann;10;refund, order 7\n; ;\nbob;20\n;;\n",
		"empty columns":         "address,amount,text,,\nann,10,\"refund, order 7\",,\nbob,20,,,\n",
		"quotes everywhere":     "\"ann\",\"10\",\"refund, order 7\"\n\"bob\",\"20\",\"\"\n",
		"spaces after commas":   "ann, 10, \"refund, order 7\"\nbob, 20, ",
		"carriage returns":      "ann,10,\"refund, order 7\"\rbob,20\r",
		"another order":         "text,amount,address\n\"refund, order 7\",10,ann\n,20,bob\n",
		"the separator's line":  "sep=;\nann;10;refund, order 7\nbob;20\n",
		"the amount at the end": "address;text;amount\nann;refund, order 7;10\nbob;;20\n",
	} {
		if list, err := Read([]byte(text), addressOf); err != nil || !slices.Equal(describe(list), want) {
			t.Errorf("%s: got %q, %v", name, describe(list), err)
		}
	}
}

func TestTextStaysAsItIs(t *testing.T) {
	for text, want := range map[string]string{
		"address,amount,text\nbob,1,000":                "000",
		"address,amount,text\nann,5\nbob,1,4711":        "4711",
		"address,amount,text\nann,5\nbob,1,\"000\"":     "000",
		"address,text,amount\nann,,5\nbob,007,1":        "007",
		"address,amount,text,\nbob,1,000,":              "000",
		"bob;1;000":                                     "000",
		"bob,1,\"000\"":                                 "000",
		"bob,1,2027-01 rent":                            "2027-01 rent",
		"bob,1, =1+1 ":                                  " =1+1 ",
		"bob,1,amount":                                  "amount",
		"bob,1,\"two\r\nlines; and a \"\"quote\"\"\t\"": "two\nlines; and a \"quote\"\t",
	} {
		list, err := Read([]byte(text), addressOf)
		if err != nil || list[len(list)-1].Data != want || list[len(list)-1].Amount != 1 {
			t.Errorf("%q: want the text %q, got %q, %v", text, want, describe(list), err)
		}
	}
}

func TestDoubtfulRowIsRefusedWithItsLine(t *testing.T) {
	mistyped := string(ann[:len(ann)-1]) + "1"
	for text, want := range map[string]string{
		"bob,1,000":                                     `line 1: "1,000" may be one amount`,
		"ann,1,tea\n\nbob,12,5":                         `line 3: "12,5" may be one amount`,
		"ann,1,tea\nbob,1,000.00 €":                     `line 2: "1,000.00 €" may be one amount`,
		"address,amount,text\nann,5\nbob,1,000":         `line 3: "1,000" may be one amount`,
		"address,amount,text\nbob,1,000,\nann,20,wages": `line 2: "1,000" may be one amount`,
		"address,amount,text\nbob,12,50\nann,5":         `line 2: "12,50" may be one amount`,
		"address,amount\nbob,1,000":                     "line 2: want at most 2 fields",
		"ann,1\nbob,1,000,rent":                         "line 2: want at most 3 fields",
		"ann,1\nbob,\"1,000\"":                          `line 2: want an amount in whole coins with only digits, got "1,000"`,
		"ann;1\nbob;1.000":                              "line 2: want an amount",
		"ann,1\nbob,1_000":                              "line 2: want an amount",
		"ann,1\nbob,+3":                                 "line 2: want an amount",
		"ann,1\nbob,9007199254740992":                   "line 2: want an amount",
		"ann,1.5\nbob,2":                                "line 1: want an amount",
		"ann,1.5,amount\nbob,2":                         "line 1: want an amount",
		"ann,1\n,60":                                    "line 2: want a receiver and an amount",
		"ann,1\nbob,":                                   "line 2: want a receiver and an amount",
		"ann\t \t10":                                    "line 1: want a receiver and an amount",
		"ann\t\t10":                                     "line 1: want a receiver and an amount",
		"Payouts;;\naddress;amount;text\nann;1;":        "if that line is a title, remove it",
		"10,ann":                                        "line 1: want an amount",
		"address,amount,fee\nann,1,2":                   `line 1: want only the columns address, amount and text, got "fee"`,
		"name,amount,address\nann,1," + string(bob):     `line 1: the columns "name" and "address" could both be meant`,
		"amount,text\n1,ann":                            "line 1: the header has no column for the receiver",
		"ann,1\nbob,2,caf\xe9":                          "line 2: want text in UTF-8",
		"ann,1\nbob,2,\"open\nann,3":                    "line 2: extraneous or missing \"",
		"ann,1\nsystem,2":                               "line 2: a file cannot pay the system account",
		"ann,1\n" + mistyped + ",2":                     "line 2: ",
		"address,amount\n\n":                            "it has no payment",
		strings.Repeat("ann,1\n", MaxPayments+1):        "line 250001: a list may have at most 250000 payments",
		"\n" + strings.Repeat("ann,1\n", MaxPayments+9): "a list may have at most 250000 payments",
	} {
		if list, err := Read([]byte(text), addressOf); err == nil || !strings.Contains(err.Error(), want) || list != nil {
			t.Errorf("%.60q: want %q, got %d payments and %v", text, want, len(list), err)
		}
	}
}

func TestEachReceiverIsLookedUpOnce(t *testing.T) {
	calls := 0
	list, err := Read([]byte("ann,1\nbob,2\n\nann,3"), func(text string) (chain.Address, error) {
		calls++
		return addressOf(text)
	})
	if err != nil || calls != 2 || list[2].Line != 4 {
		t.Errorf("got %d look-ups, %+v and %v", calls, list, err)
	}
}

// FuzzRead checks that a list which is accepted gives the same payments when it is saved again with another separator.
func FuzzRead(f *testing.F) {
	f.Add([]byte("address,amount,text\nann,10,\"refund, order 7\"\nbob,20\n"))
	f.Add([]byte("sep=;\n;;\nann;1;000\r\n"))
	f.Add([]byte("text\tamount\tto\nx\t1\tbob\t\t"))
	f.Fuzz(func(t *testing.T, text []byte) {
		list, err := Read(text, addressOf)
		if err != nil {
			return
		}
		var saved bytes.Buffer
		w := csv.NewWriter(&saved)
		w.Comma = ';'
		for _, p := range list {
			if CheckReceiver(p.To) != nil || p.Line < 1 {
				t.Fatalf("got %+v", p)
			}
			if strings.Contains(p.Data, "\r\n") { // CSV has no form for that.
				return
			}
			_ = w.Write([]string{string(p.To), strconv.FormatUint(p.Amount, 10), p.Data})
		}
		w.Flush()
		again, err := Read(saved.Bytes(), addressOf)
		if err != nil || len(again) != len(list) {
			t.Fatalf("got %q and then %q, %v", describe(list), describe(again), err)
		}
		for i, p := range list {
			if q := again[i]; q.To != p.To || q.Amount != p.Amount || q.Data != p.Data && q.Data != "" {
				t.Fatalf("got %+v and then %+v", p, q)
			}
		}
	})
}

func TestTextThatLooksLikeThousandsGetsAWarning(t *testing.T) {
	for rows, want := range map[string]string{"ann,5,tea\nbob,1,000": "line 3 has the amount 1 and", "bob,1,4711": "", "bob,1,\"000\"": ""} {
		list, err := Read([]byte("address,amount,text\n"+rows), addressOf)
		if doubt := Doubt(list); err != nil || !strings.HasPrefix(doubt, want) || (doubt == "") != (want == "") {
			t.Errorf("%q: got %q, %v", rows, doubt, err)
		}
	}
}
