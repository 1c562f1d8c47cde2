/**
 * Each subject's measurement is a list of samples, such as seconds. A figure is a function of such a list.
 * @template Sample
 * @typedef {Record<string, (samples: Sample[]) => number>} Figures
 */

const resamples = 400;

/** @param {number[]} values @param {number} fraction */
export const quantile = (values, fraction) => Float64Array.from(values).sort()[Math.floor(fraction * values.length)];

/** @param {number[]} values */
export const mean = (values) => values.reduce((sum, value) => sum + value, 0) / values.length;

/** @type {<Sample>(samples: Sample[]) => Sample[]} */
const resample = (samples) => samples.map(() => samples[Math.floor(Math.random() * samples.length)]);

/**
 * Prints a row for each figure. After each subject but the first come its ratio to the first, and that ratio's 95%
 * bootstrap interval.
 * @type {<Sample>(measured: Map<string, Sample[]>, figures: Figures<Sample>) => void}
 */
export function report(measured, figures) {
  const [base] = measured.values();
  for (const [name, figure] of Object.entries(figures)) {
    const cells = [...measured].map(([subject, samples]) => {
      const cell = `${subject} ${figure(samples).toFixed(1)}`;
      if (samples === base) return cell;
      const ratios = Array.from({ length: resamples }, () => figure(resample(samples)) / figure(resample(base)));
      const interval = [0.025, 0.975].map((fraction) => quantile(ratios, fraction).toFixed(2)).join(" to ");
      return `${cell} (ratio ${(figure(samples) / figure(base)).toFixed(2)}, ${interval})`;
    });
    console.log(`  ${name}: ${cells.join(", ")}`);
  }
}

/** Like `report`, for figures that were measured once. @param {Map<string, Record<string, number>>} measured */
export function reportOnce(measured) {
  const [base] = measured.values();
  for (const name of Object.keys(base)) {
    const cells = [...measured].map(([subject, figures]) => {
      const cell = `${subject} ${figures[name].toFixed(1)}`;
      return figures === base || base[name] === 0 ? cell : `${cell} (ratio ${(figures[name] / base[name]).toFixed(2)})`;
    });
    console.log(`  ${name}: ${cells.join(", ")}`);
  }
}
