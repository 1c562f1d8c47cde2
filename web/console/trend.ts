import "../page/language.ts";
import uPlot from "uplot";
import { byId, setText } from "../page/elements.ts";
import { count } from "./format.ts";

// Times are in minutes.
const span = 5;
/** A longer pause between two samples is drawn as a gap. */
const maxPause = 0.1;

/** A current figure, with a plot of its last minutes. */
export class Trend {
  readonly #figure: HTMLElement;
  readonly #box: HTMLElement;
  readonly #plot: uPlot;
  #samples: { time: number; value: number | null }[] = [];

  /** `color` names a CSS variable. */
  constructor(name: string, color: string) {
    const box = byId(`${name}-plot`);
    this.#figure = byId(`${name}-total`);
    this.#box = box;
    this.#plot = new uPlot(plotOptions(color), [[], []], box);
    new ResizeObserver(() => this.#resize()).observe(box);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.#plot.redraw());
  }

  /** `complete` is false if the value leaves out a node. */
  add(value: number, complete = true): void {
    const now = Date.now() / 60_000;
    const samples = this.#samples.filter(({ time }) => time > now - span && time < now);
    const last = samples.at(-1);
    if (last && now - last.time > maxPause) samples.push({ time: last.time + maxPause, value: null });
    samples.push({ time: now, value });
    this.#samples = samples;
    const values = samples.map(({ value }) => value);
    this.#plot.setData([samples.map(({ time }) => time - now), values]);
    setText(this.#figure, complete ? count(value) : `at least ${count(value)}`);
    const peak = Math.max(...values.map(Number));
    this.#describe(`The highest value of the last ${span} minutes is ${count(peak)}.`);
    this.#box.classList.remove("empty");
  }

  showUnknown(): void {
    setText(this.#figure, "unknown");
  }

  /** Forgets the samples, and shows a text in their place. */
  clear(text: string): void {
    this.#samples = [];
    this.#plot.setData([[], []]);
    setText(this.#figure, "");
    this.#describe(text);
    this.#box.classList.add("empty");
  }

  #describe(text: string): void {
    this.#box.setAttribute("aria-label", text);
    this.#box.title = text;
  }

  #resize(): void {
    const { clientWidth: width, clientHeight: height } = this.#box;
    if (width > 0) this.#plot.setSize({ width, height });
  }
}

function plotOptions(color: string): uPlot.Options {
  const themed = (name: string) => () => getComputedStyle(document.documentElement).getPropertyValue(name);
  const newest = (plot: uPlot): number[] => [plot.data[0].length - 1];
  const points = { show: true, filter: newest, size: 6, fill: themed(color) };
  return {
    width: 300,
    height: 100,
    padding: [4, 4, 4, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { time: false, range: [-span, 0] },
      y: { range: (_plot, _min, max) => [0, Math.max(2, max * 1.15)] },
    },
    axes: [{ show: false }, { show: false }],
    series: [{}, { stroke: themed(color), fill: themed(`${color}-wash`), width: 2, points }],
  };
}
