FROM debian AS Base
ENV WORK_SECONDS=0.01

# Up to planner 7, this stage inherits nothing, because the letter case differs.
FROM base
CMD sleep 10000
