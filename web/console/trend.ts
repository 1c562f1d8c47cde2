import "../page/language.ts";
import uPlot from "uplot";
import { byId, setText } from "../page/elements.ts";
import { count } from "./format.ts";

// Times are in minutes.
const span = 5;
/** A longer pause between two samples is drawn as a gap. */
const maxPause = 0.1;

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const wholeSteps = Array.from({ length: 12 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();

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
    this.#box.setAttribute("aria-label", `The highest value of the last ${span} minutes is ${count(peak)}.`);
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
    this.#box.setAttribute("aria-label", text);
    this.#box.classList.add("empty");
  }

  #resize(): void {
    const { clientWidth: width, clientHeight: height } = this.#box;
    if (width > 0) this.#plot.setSize({ width, height });
  }
}

function plotOptions(color: string): uPlot.Options {
  const themed = (name: string) => () => getComputedStyle(document.documentElement).getPropertyValue(name);
  const grid = { stroke: themed("--grid"), width: 1 };
  const axis = {
    stroke: themed("--soft"),
    grid,
    ticks: { show: false },
    font: "12px system-ui, sans-serif",
    incrs: wholeSteps,
  };
  const newest = (plot: uPlot): number[] => [plot.data[0].length - 1];
  const points = { show: true, filter: newest, size: 6, fill: themed(color) };
  return {
    width: 300,
    height: 100,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { time: false, range: [-span, 0] },
      y: { range: (_plot, _min, max) => [0, Math.max(2, max * 1.15)] },
    },
    axes: [
      { ...axis, size: 20, values: (_plot, times) => times.map((time) => (time ? `${time} min` : "now")) },
      { ...axis, size: 40, space: 18, values: (_plot, values) => values.map(compact.format) },
    ],
    series: [{}, { stroke: themed(color), fill: themed(`${color}-wash`), width: 2, points }],
  };
}
