<?xml version='1.0'?>
<job_info  xmlns:xsd="http://arc.liv.ac.uk/repos/darcs/sge/source/dist/util/resources/schemas/qstat/qstat.xsd">
  <queue_info>
    <Queue-List>
      <name>main.q@localhost</name>
      <qtype>BIP</qtype>
      <slots_used>6</slots_used>
      <slots_resv>0</slots_resv>
      <slots_total>8</slots_total>
      <load_avg>6.05713</load_avg>
      <arch>lx-amd64</arch>
      <state>d</state>
      <resource name="mem_total" type="hl">23.538G</resource>
      <resource name="slots" type="qc">2</resource>
      <resource name="h_rt" type="qf">infinity</resource>
    </Queue-List>
  </queue_info>
  <job_info>
  </job_info>
</job_info>
