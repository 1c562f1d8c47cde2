package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/web"
)

var version = web.Version()

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  argumentCount(0, 0, "no arguments"),
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(c.OutOrStdout(), "hyroute", buildInfo())
			return err
		},
	}
}

// buildInfo returns the version with build details: platform, Go version, revision, and whether the demo page is
// embedded.
func buildInfo() string {
	revision := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" && len(s.Value) >= 12 {
				revision = ", " + s.Value[:12]
			}
		}
	}
	page := "without the page"
	if web.Files() != nil {
		page = "with the page"
	}
	return fmt.Sprintf("%s (%s/%s, %s%s, %s)", version, runtime.GOOS, runtime.GOARCH, runtime.Version(), revision, page)
}
