/** The manual stays short, and has every setting that a reader or a message refers to. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variableOf } from '#common';
import { operatorSettings } from '#server/operator-settings';
import { settingsSections } from '#server/settings';
import { root, sources, trackedFiles } from './sources.ts';

const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');
const pagesIn = (pattern: RegExp) =>
  trackedFiles().filter((path) => path.endsWith('.md') && pattern.test(path));

test("the user's and the operator's pages have at most 55,000 words together", () => {
  const words = pagesIn(/^docs\/(user|operator)\//).flatMap((path) => read(path).match(/\S+/g));
  expect(words.length).toBeLessThanOrEqual(55_000);
});

const listed = Object.values(operatorSettings).flatMap(Object.keys);
const internal = Object.entries(settingsSections)
  .flatMap(([section, all]) =>
    Object.keys(all).map((name) => ({ section, name, key: `${section}.${name}` })),
  )
  .filter(({ key }) => !listed.includes(key));
const remedy = 'Reword the text, or give the setting an occasion in server/operator-settings.ts';

test('the page of settings has at most 100, each of them once', () => {
  expect(listed.length).toBeLessThanOrEqual(100);
  expect(new Set(listed).size).toBe(listed.length);
});

test('every setting that a guide names is on the page of settings', () => {
  // A name without its section counts if it can only be that of a setting.
  const ambiguous = new Set(['storageClasses', ...listed.map((key) => key.split('.')[1])]);
  const spellings = new Set(
    internal.flatMap(({ section, name, key }) => [
      key,
      variableOf(section, name),
      ...(/[A-Z]/.test(name) && !ambiguous.has(name) ? [name] : []),
    ]),
  );
  // The others are for developers, or tell of earlier releases.
  const guides = pagesIn(
    /^README|^docs\/(user|operator|concepts|recipes|tutorial)\/(?!upgrade)|^docs\/(api-coverage|commands|glossary|known-limitations|limits|metrics|regions|settings)\./,
  );
  const named = guides.flatMap((path) =>
    (read(path).match(/\w+(\.\w+)*/g) ?? [])
      .filter((word) => spellings.has(word))
      .map((word) => `${path}: ${word}`),
  );
  expect(named, remedy).toEqual([]);
});

/** These declare settings, or refuse a value that somebody has set, which `settings show` lists. */
const aboutGivenValues =
  /(^|\/)settings(-\w+)?\.ts$|^(wire\/tls|cloud\/image\/tasks\/injection|server\/control-plane\/compute\/server-requirements)\.ts$/;

test('every setting that a message names is on the page of settings', () => {
  const keys = new Set(internal.map(({ key }) => key));
  const named = sources()
    .filter(({ path, isTest }) => !isTest && !/^(test|bench|tools)\//.test(path))
    .filter(({ path }) => !aboutGivenValues.test(path))
    .flatMap(({ path, text }) => {
      const code = text.replace(/^\s*(\/\/|\/?\*).*$/gm, '').replace(/\$\{[^{}]*\}/g, 'X');
      const sentences = (code.match(/'[^'\n]*'|"[^"\n]*"|`(?:\\.|[^`\\\n])*`/g) ?? []).filter(
        (literal) => literal.includes(' '),
      );
      return sentences
        .flatMap((sentence) => sentence.match(/\w+(\.\w+)+/g) ?? [])
        .filter((word) => keys.has(word))
        .map((word) => `${path}: ${word}`);
    });
  expect(named, remedy).toEqual([]);
});
