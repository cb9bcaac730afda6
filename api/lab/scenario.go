package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pelletier/go-toml/v2"
)

// Scenario is a lab whose actions are written down, so that others can repeat them.
type Scenario struct {
	Nodes      int    `toml:"nodes"`
	Validators bool   `toml:"validators"`
	Interval   string `toml:"interval"`
	Seed       uint64 `toml:"seed"`
	Steps      []Step `toml:"step"`
}

// Step is one step of a Scenario.
type Step struct {
	Wait string `toml:"wait"` // before the action, such as 10s
	Do   string `toml:"do"`   // name of an Action
	Node string `toml:"node"` // "" is the last one
}

// ParseScenario reads a scenario in TOML. What it does not say stays as in defaults.
func ParseScenario(raw []byte, defaults Config) (Config, []Step, error) {
	s := Scenario{Nodes: defaults.Nodes, Validators: defaults.Validators, Interval: defaults.Interval.String()}
	dec := toml.NewDecoder(bytes.NewReader(raw)).DisallowUnknownFields()
	if err := dec.Decode(&s); err != nil {
		if strict := new(toml.StrictMissingError); errors.As(err, &strict) {
			return defaults, nil, fmt.Errorf("unknown field:\n%s", strict.String())
		}
		return defaults, nil, err
	}
	cfg := defaults
	cfg.Nodes, cfg.Validators, cfg.Seed = s.Nodes, s.Validators, s.Seed
	var err error
	if cfg.Interval, err = time.ParseDuration(s.Interval); err != nil {
		return cfg, nil, fmt.Errorf("interval: %w", err)
	}
	if len(s.Steps) == 0 {
		return cfg, nil, errors.New("there are no steps: add a [[step]] with do = \"split\", for example")
	}
	for i, step := range s.Steps {
		if _, err := step.wait(); err != nil {
			return cfg, nil, fmt.Errorf("step %d: wait: %w", i+1, err)
		}
		if find(step.Do) == nil {
			return cfg, nil, fmt.Errorf("step %d: unknown action %.40q: want one of %s", i+1, step.Do, actionNames())
		}
	}
	return cfg, s.Steps, nil
}

func (s Step) wait() (time.Duration, error) {
	if s.Wait == "" {
		return 0, nil
	}
	return time.ParseDuration(s.Wait)
}

// Play does the steps one after the other, and reports what happened.
func (l *Lab) Play(ctx context.Context, steps []Step, report func(Event)) error {
	for _, step := range steps {
		pause, err := step.wait()
		if err != nil {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		e, err := l.Do(ctx, step.Do, step.Node)
		if err != nil {
			return fmt.Errorf("%s: %w", step.Do, err)
		}
		report(e)
	}
	return nil
}
