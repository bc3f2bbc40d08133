/** The XML schemas against Amazon's description of the API. */
// @needs python3-boto3

import { expect, test } from 'vitest';
import { runToolSync } from '#common/system/tools';
import { kinds, samples } from '../testing/xml-samples.ts';
import { xmlSchemas } from './documents.ts';
import type { Shape } from './schema.ts';

test("the schemas have every element of botocore's service model", () => {
  const program = `${import.meta.dirname}/../testing/service-model.py`;
  const operations = kinds.map((kind) => samples[kind][0]);
  const out = runToolSync(['/usr/bin/python3', program, ...operations]);
  const model: Record<string, Record<string, boolean>> = JSON.parse(out);
  const differing = kinds.flatMap((kind) =>
    Object.entries(model[samples[kind][0]] ?? { absent: true }).flatMap(([path, isList]) => {
      const [root, ...names] = path.split('/');
      let shape: Shape | undefined = xmlSchemas[kind].shape;
      for (const name of names) if (shape?.offValues === undefined) shape = shape?.children?.[name];
      const fits =
        shape?.offValues !== undefined || (shape && (shape.isRepeated ?? false) === isList);
      return fits && root === xmlSchemas[kind].root ? [] : [path];
    }),
  );
  // Lists in the model, of which S3 takes one member.
  expect(differing).toEqual(['ServerSideEncryptionConfiguration/Rule', 'OwnershipControls/Rule']);
});
