"""Copies a folder with paramiko. Arguments: PORT USER KEY_FILE KNOWN_HOSTS put|get FROM TO."""
import os
import stat
import sys

import paramiko

port, user, key, known_hosts, direction, source, target = sys.argv[1:]
client = paramiko.SSHClient()
client.load_host_keys(known_hosts)
client.connect("127.0.0.1", int(port), user, key_filename=key, allow_agent=False, look_for_keys=False)
sftp = client.open_sftp()


def put(local, remote):
    sftp.mkdir(remote)
    for entry in os.scandir(local):
        (put if entry.is_dir() else sftp.put)(entry.path, f"{remote}/{entry.name}")


def get(remote, local):
    os.mkdir(local)
    for entry in sftp.listdir_attr(remote):
        copy = get if stat.S_ISDIR(entry.st_mode) else sftp.get
        copy(f"{remote}/{entry.filename}", f"{local}/{entry.filename}")


(put if direction == "put" else get)(source, target)
client.close()
