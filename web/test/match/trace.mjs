// Generates what happens in the model of a match. node/internal/rooms/match_model_test.go plays the same traces.
import { Dice } from "../documents/seeded.mjs";

const kinds = ["memory", "durable", "cluster"];
const seedsPerSite = 25;
const length = 36_000;

/** Each client has a link. The first ones belong to players, and the rest to spectators. */
export const links = { players: 8, all: 10 };

/** Seeds share their nodes and clients, and so their faults, with those of the same site. */
export function siteOf(seed) {
  return (seed % kinds.length) + kinds.length * Math.floor(seed / (kinds.length * seedsPerSite));
}

/** The times are in milliseconds. */
export function faultsOf(site) {
  const dice = new Dice(`site ${site}`);
  const kind = kinds[site % kinds.length];
  const steps = [];
  for (let link = 0; link < links.all; link++) {
    for (let at = 2000 + dice.below(length); at < length; at += 1 + dice.below(length)) {
      steps.push({ at, do: dice.pick(["cut", "stall"]), link });
      at = Math.min(at + dice.pick([300, 1000, 2500, 5000, 9000, 16_000]), length);
      steps.push({ at, do: "mend", link });
    }
  }
  for (let at = 7000 + dice.below(12_000); at < length; at += 3000 + dice.below(25_000)) {
    const node = dice.below(kind === "cluster" ? 3 : 1);
    steps.push({ at, do: dice.pick(["stop", "kill"]), node });
    at += dice.pick([100, 1500, 6000]);
    steps.push({ at, do: "start", node });
  }
  return { kind, steps };
}

/** What the members of one match do. A member has the name of its link. */
export function movesOf(seed) {
  const dice = new Dice(`match ${seed}`);
  const free = [...Array(links.all).keys()];
  const steps = [];
  for (let member = 3 + dice.below(4); member > 0; member--) {
    const [link] = free.splice(dice.below(free.length), 1);
    const from = dice.below(member > 3 ? length : 2000);
    const to = dice.chance(25) ? from + dice.below(length - from) : length;
    steps.push({ at: from, do: "enter", link, direct: dice.chance(50) });
    for (let at = from + dice.below(2000); at < to && link < links.players; at += 1000 + dice.below(2000))
      steps.push({ at, do: "grab", link, coin: `c${Math.floor(at / 1000)}` });
    if (to < length) steps.push({ at: to, do: "quit", link });
  }
  return steps;
}

export function inOrder(steps) {
  return steps.toSorted((a, b) => a.at - b.at);
}

export function traceOf(seed) {
  const { kind, steps } = faultsOf(siteOf(seed));
  return { seed, kind, players: links.players, steps: inOrder([...steps, ...movesOf(seed)]) };
}
