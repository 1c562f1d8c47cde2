package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

type addressOptions struct {
	transport, use, kind, config, domain, vectors string
}

func addressCommand() *cobra.Command {
	o := addressOptions{}
	c := &cobra.Command{
		Use:   "address NAME",
		Short: "Show which queue or topic a name resolves to",
		Example: "  hyroute address /queue/orders\n" +
			"  hyroute address --transport mqtt --op consume 'news/+/sport'\n" +
			"  hyroute address --config node.yaml --transport stomp orders",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if o.vectors != "" {
				if len(args) > 0 || c.Flags().NFlag() > 1 {
					return usageError{
						errors.New("--vectors takes no name and no other flags: each row has its own settings"),
					}
				}
				return playVectors(c.OutOrStdout(), o.vectors)
			}
			if len(args) == 0 {
				return usageError{errors.New("give a name to resolve, or --vectors FILE")}
			}
			return o.explain(c.OutOrStdout(), args[0])
		},
	}
	f := c.Flags()
	f.StringVar(&o.transport, "transport", destinations.STOMP,
		"`protocol` whose naming rules apply: stomp, mqtt, amqp, native, jms, openwire")
	f.StringVar(&o.use, "op", string(destinations.Send), "`operation`: send, consume or browse")
	f.StringVar(&o.kind, "type", "", "explicit routing `type`: anycast (queue) or multicast (topic)")
	f.StringVar(&o.config, "config", "", "the node's configuration `file`")
	f.StringVar(&o.domain, "domain", "localhost", "the node's `domain`")
	f.StringVar(&o.vectors, "vectors", "", "check the test vectors in a JSON `file` (see runtime/address/testdata/README.md)")
	return c
}

func (o *addressOptions) explain(w io.Writer, name string) error {
	config, err := readDestinations(o.config)
	if err != nil {
		return err
	}
	switch o.transport {
	case destinations.STOMP, destinations.MQTT, destinations.AMQP, destinations.Native, destinations.JMS,
		destinations.OpenWire:
	default:
		return usageError{
			fmt.Errorf("--transport %s: expected stomp, mqtt, amqp, native, jms or openwire", o.transport),
		}
	}
	switch destinations.Use(o.use) {
	case destinations.Send, destinations.Consume, destinations.Browse:
	default:
		return usageError{fmt.Errorf("--op %s: expected send, consume or browse", o.use)}
	}
	resolver, err := destinations.New(o.domain, config, &broker.Memory{})
	if err != nil {
		return fmt.Errorf("%s: %w", o.config, err)
	}
	r, err := resolver.Resolve(destinations.Request{
		Transport: o.transport, Name: name, Type: o.kind, Use: destinations.Use(o.use),
	})
	if err != nil {
		return err
	}
	if r.Effect == destinations.Relay {
		_, err = fmt.Fprintln(w, "anonymous relay: each message names its own destination")
		return err
	}
	fmt.Fprintln(w, r.Destination)
	for _, row := range [][2]string{
		{"name", r.Name}, {"type", r.Routing.String()}, {"queue", r.Queue}, {"group", r.Group},
		{"parameters", r.Parameters}, {"node", r.Host},
	} {
		if row[1] != "" {
			fmt.Fprintf(w, "  %-11s%s\n", row[0], terminal.Line(row[1]))
		}
	}
	_, err = fmt.Fprintf(w, "  %-11s%s\n", "", map[destinations.Effect]string{
		destinations.Made:     "not configured: created on first use",
		destinations.Existing: "declared in the configuration",
		destinations.Pattern:  "a pattern: receives from every matching topic",
		destinations.Forward:  "forwarded to that node",
	}[r.Effect])
	return err
}

// readDestinations reads a node's configuration file. If file is "", it returns the empty configuration.
func readDestinations(file string) (destinations.Config, error) {
	if file == "" {
		return destinations.Config{}, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return destinations.Config{}, err
	}
	defer f.Close()
	config, err := destinations.ReadConfig(f)
	if err != nil {
		return config, fmt.Errorf("%s: %w", file, err)
	}
	return config, nil
}
