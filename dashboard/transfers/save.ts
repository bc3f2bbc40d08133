/** Hands a file to the browser's download manager. */
export function saveUrl(url: string, name: string): void {
  const link = document.createElement('a');
  link.href = url;
  link.download = name;
  link.click();
}

export function saveAs(file: Blob, name: string): void {
  const url = URL.createObjectURL(file);
  saveUrl(url, name);
  URL.revokeObjectURL(url);
}
