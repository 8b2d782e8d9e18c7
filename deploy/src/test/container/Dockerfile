# The base image of the tests; base.sh writes its build context.
FROM scratch
COPY . /
