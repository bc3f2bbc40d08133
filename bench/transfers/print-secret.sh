#!/bin/sh
# Answers the password prompt of sftp.
printf '%s\n' "$AWS_SECRET_ACCESS_KEY"
