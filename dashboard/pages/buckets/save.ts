import { downloadOf } from '../../api/buckets/objects.ts';

/** Lets the browser store a file, or a former version of it, as it stores any download. */
export async function save(container: string, name: string, version?: string): Promise<void> {
  const link = document.createElement('a');
  link.href = await downloadOf(container, name, version);
  link.download = name.slice(name.lastIndexOf('/') + 1);
  link.target = '_self';
  link.click();
}
