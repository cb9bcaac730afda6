package job_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// This is lp2pnode record minutes --receipt minutes.jsonl, through the node of this machine.
func ExampleRecord() {
	_, key, _ := ed25519.GenerateKey(nil) // package node/keys reads the keys of the command
	outbox, err := job.OutboxDir("")
	if err != nil {
		log.Fatal(err)
	}
	node := client.New("127.0.0.1:9471")
	sender := client.NewSender(node, key, client.SenderConfig{Dir: outbox})
	result, err := job.Record(context.Background(), node, sender, job.RecordOptions{Path: "minutes", Receipt: "minutes.jsonl"})
	if e, ok := errors.AsType[*job.Error](err); ok && e.Code == job.CodeIncomplete {
		log.Print("some files are left out")
	} else if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Items, "files are in transaction", result.Transaction.ID())
}

func ExampleCount() {
	ballot := chain.Ballot{Validator: "new", Power: 1}
	v := &client.Validators{ // from Client.Validators
		Validators: []client.Validator{{Address: "north", Power: 2}, {Address: "east", Power: 1}, {Address: "west", Power: 1}},
		Proposals:  []client.Proposal{{Voter: "north", Ballot: ballot}, {Voter: "east", Validator: "west"}},
	}
	fmt.Println(job.Count(ballot, v, nil))
	fmt.Println(job.Count(ballot, v, nil, "west"))
	// Output:
	// 2 of 3 needed votes, from north; 1 missing
	// 3 of 3 needed votes, from north, west; 0 missing
}
