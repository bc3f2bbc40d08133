/** Dropped or chosen files, with their relative paths. */
export interface Dropped {
  readonly file: File;
  /** With the folders above it, `holiday/beach.jpg`. */
  readonly path: string;
}

export const chosenIn = (field: HTMLInputElement): readonly Dropped[] =>
  [...(field.files ?? [])].map((file) => ({ file, path: file.webkitRelativePath || file.name }));

/** Call this synchronously: browsers clear the dropped items after the event. */
export async function droppedIn(transfer: DataTransfer | null): Promise<readonly Dropped[]> {
  const entries = [...(transfer?.items ?? [])].map((item) => item.webkitGetAsEntry());
  const all: Dropped[] = [];
  for (const entry of entries) if (entry !== null) await gather(entry, all);
  return all;
}

const isFolder = (entry: FileSystemEntry): entry is FileSystemDirectoryEntry => entry.isDirectory;
const isFile = (entry: FileSystemEntry): entry is FileSystemFileEntry => entry.isFile;

async function gather(entry: FileSystemEntry, into: Dropped[]): Promise<void> {
  if (isFile(entry)) {
    const file = await new Promise<File>((resolve, reject) => entry.file(resolve, reject));
    into.push({ file, path: entry.fullPath.slice(1) });
  }
  if (!isFolder(entry)) return;
  const reader = entry.createReader();
  for (;;) {
    // A folder is read in batches, until a batch is empty.
    const part = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject),
    );
    if (part.length === 0) return;
    for (const inner of part) await gather(inner, into);
  }
}
