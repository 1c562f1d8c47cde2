package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
)

// folders gives each import path the number of the folder that keeps its test binary. Keeping it saves linking, which
// takes as long as the unit tests. Packages of the same name need different folders.
type folders map[string]int

func foldersOf(packages []string) folders {
	all := folders{}
	seen := map[string]int{}
	for _, name := range packages {
		all[name] = seen[path.Base(name)]
		seen[path.Base(name)]++
	}
	return all
}

// group sorts packages by their folders.
func (all folders) group(packages []string) map[int][]string {
	byFolder := map[int][]string{}
	for _, name := range packages {
		byFolder[all[name]] = append(byFolder[all[name]], name)
	}
	return byFolder
}

// keepIn returns the arguments of go test that keep the binaries in a folder.
func keepIn(folder int) []string {
	return []string{"-ldflags=-s", "-o", fmt.Sprintf("bin/tests/%d/", folder)}
}

// buildSkipped builds the test binaries of the packages in which a unit run has skipped integration tests.
func buildSkipped(unitLog string, reused []string) error {
	unit, err := readUnitLog(unitLog)
	if err != nil {
		return err
	}
	packages := slices.Sorted(maps.Keys(unit.integration))
	for folder, names := range foldersOf(reused).group(packages) {
		command := exec.Command("go", slices.Concat([]string{"test", "-c", "-vet=off"}, keepIn(folder), names)...)
		command.Stderr = os.Stderr
		if err := command.Run(); err != nil {
			return err
		}
	}
	return nil
}
